package availability

import (
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Fault is something that goes wrong with the victim of a [Site], and stays so.
type Fault struct {
	Apply func(*Site)
	// What the victim and its peer must do meanwhile. The third host must always serve.
	Victim, Peer Duty
	// Regular expressions that the text of one alert must all match; none if no alert is due.
	Alert []string
}

// Duty is what a host must do during a fault.
type Duty int

const (
	// Serves means that /readyz succeeds, and so do all requests through the host.
	Serves Duty = iota
	// Withdraws means that /readyz fails.
	Withdraws
	// ServesOrWithdraws means that /readyz fails if, and only if, requests through the host do.
	ServesOrWithdraws
)

var (
	namesNode = []string{`Node n1 (is dead|doesn't report)`}
	namesDisk = []string{`\bn1\b`, `\bdisk\b`}
)

// Faults has the faults by name.
var Faults = map[string]Fault{
	"kill":       {Victim: Withdraws, Alert: namesNode, Apply: func(s *Site) { s.Victim.Kill() }},
	"shutdown":   {Victim: Withdraws, Apply: func(s *Site) { s.Victim.Signal(syscall.SIGTERM) }},
	"pause":      {Victim: Withdraws, Alert: namesNode, Apply: func(s *Site) { s.Victim.Pause() }},
	"power-loss": {Victim: Withdraws, Alert: namesNode, Apply: losePower},

	"hanging-disk":   badDisk(rig.DiskHangs),
	"read-only-disk": badDisk(rig.DiskReadOnly),
	"full-disk":      {Victim: Withdraws, Alert: namesDisk, Apply: func(s *Site) { s.Victim.Disk.Fill() }},

	"cut-off": {Victim: Withdraws, Alert: namesNode, Apply: cutOff},
	"cut-inbound": {Victim: Withdraws, Alert: namesNode, Apply: func(s *Site) {
		s.Network.CutOneWay(s.Others(s.Victim), []*rig.Node{s.Victim})
	}},
	"cut-outbound": {Victim: Withdraws, Alert: namesNode, Apply: func(s *Site) {
		s.Network.CutOneWay([]*rig.Node{s.Victim}, s.Others(s.Victim))
	}},
	"broken-link": {Victim: ServesOrWithdraws, Peer: ServesOrWithdraws, Alert: []string{`\bn1\b`, `\bn2\b`}, Apply: func(s *Site) {
		s.Network.Cut([]*rig.Node{s.Victim}, []*rig.Node{s.Peer})
	}},
	"blocked-udp": {Alert: []string{`\bn1\b`, `UDP`}, Apply: func(s *Site) { s.Network.BlockUDP(rig.Host{IP: s.Victim.IP}) }},
	"wrong-mtu": {Victim: ServesOrWithdraws, Alert: []string{`\bn1\b`, `large packets`}, Apply: func(s *Site) {
		s.Network.Slow(s.Victim, rig.Weather{Largest: 1400})
	}},

	"clock-ahead": wrongClock(time.Hour),
}

func cutOff(s *Site) { s.Network.Cut([]*rig.Node{s.Victim}, s.Others(s.Victim)) }

// losePower cuts the network first, because a host without power closes no connections.
func losePower(s *Site) {
	cutOff(s)
	s.Victim.Kill()
}

func badDisk(fault rig.DiskFault) Fault {
	return Fault{Victim: Withdraws, Alert: namesDisk, Apply: func(s *Site) { s.Victim.Disk.Break(fault) }}
}

func wrongClock(by time.Duration) Fault {
	return Fault{Alert: []string{`clock of n1`}, Apply: func(s *Site) {
		if err := s.Victim.StepClock(by); err != nil {
			s.t.Fatal(err)
		}
	}}
}
