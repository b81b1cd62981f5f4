package availability

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Drawn is a fault of the victim whose parameters come from continuous ranges.
type Drawn struct {
	Role Role

	kind *kind
	// level is the place on the kind's logarithmic scale: 0 is harmless, and 1 is dead.
	level float64
	// A fault is steady, or it needs the time of growth to reach its level, or it is on for a share
	// of each period.
	growth, period time.Duration
	onShare        float64

	oneLink, noneOut, noneIn bool // of a fault of links
	behind                   bool // of a fault of the clock
	// The peer shuts down at the end, so that the third host needs the victim's slow disk.
	peerLeaves bool

	// All hosts have these, also before the fault. They are 0 for fast hosts.
	sync, roundTrip time.Duration
}

// kind is something that a host can have more or less of.
type kind struct {
	name, unit     string
	harmless, dead float64
	ofLinks        bool
	// prepare returns a function that sets the amount. 0 ends the fault.
	prepare func(*Site, Drawn) (set func(amount float64))
}

const year = 365 * 24 * 3600

var kinds = []*kind{
	ofLinks("loss", "%", 0.1, 100, func(percent float64) rig.Weather { return rig.Weather{Lost: percent} }),
	ofLinks("delay", "s", 0.005, 10, func(s float64) rig.Weather { return rig.Weather{Delay: seconds(s)} }),
	ofLinks("bandwidth", "Mbit/s", 100, 0.01, func(m float64) rig.Weather {
		return rig.Weather{Rate: int64(m * rig.Mbit), Queue: time.Second}
	}),
	slowCalls(rig.DiskReads), slowCalls(rig.DiskWrites), slowCalls(rig.DiskSyncs),
	failingCalls(rig.DiskReads), failingCalls(rig.DiskWrites), failingCalls(rig.DiskSyncs),
	{name: "share of the CPU", unit: "%", harmless: 90, dead: 0.1, prepare: throttle},
	{name: "clock offset", unit: "s", harmless: 2, dead: 5 * year, prepare: offsetClock},
}

// reboots shuts the victim down cleanly whenever the amount changes, and starts it after that time.
var reboots = &kind{name: "clean shutdown", unit: "s", harmless: 0.1, dead: 60, prepare: reboot}

// neededDisk is slow, but can replace the peer's in the quorum. A guest waits 5 s for a commit,
// which may have to wait for an earlier one.
var neededDisk = &kind{name: "latency of syncs", unit: "s", harmless: 0.2, dead: 1.5, prepare: slowCalls(rig.DiskSyncs).prepare}

// Draw returns the fault of a seed.
func Draw(seed uint64) Drawn {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(least, most float64) time.Duration { return seconds(onScale(least, most, random.Float64())) }
	coin := func() bool { return random.IntN(2) == 0 }
	d := Drawn{Role: Roles[random.IntN(len(Roles))], kind: kinds[random.IntN(len(kinds))], level: random.Float64(), behind: coin()}
	if d.kind.ofLinks {
		direction := random.IntN(4)
		d.oneLink, d.noneOut, d.noneIn = coin(), direction == 0, direction == 1
	}
	switch random.IntN(3) {
	case 0:
		d.growth = between(5, 30)
	case 1:
		d.period, d.onShare = between(0.5, 60), 0.2+0.7*random.Float64()
	}
	if random.IntN(3) == 0 {
		d.sync, d.roundTrip = between(0.005, 0.15), between(0.002, 0.08)
	}
	switch random.IntN(8) {
	case 0:
		d.kind, d.oneLink, d.noneOut, d.noneIn = reboots, false, false, false
	case 2:
		d.kind, d.oneLink, d.noneOut, d.noneIn = neededDisk, false, false, false
		d.period, d.peerLeaves = 0, true
	}
	return d
}

// onScale returns the value at a level of a logarithmic scale from 0 to 1.
func onScale(first, last, level float64) float64 { return first * math.Pow(last/first, level) }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// amount returns how much of the fault there is at its height.
func (d Drawn) amount() float64 { return onScale(d.kind.harmless, d.kind.dead, d.level) }

// amountAt returns the amount some time after the fault has begun, or 0 while it pauses.
func (d Drawn) amountAt(age time.Duration) float64 {
	if d.period > 0 && float64(age%d.period) >= d.onShare*float64(d.period) {
		return 0
	}
	level := d.level
	if age < d.growth {
		level *= float64(age.Truncate(time.Second)) / float64(d.growth)
	}
	return onScale(d.kind.harmless, d.kind.dead, level)
}

// lasts returns for how long the fault must be watched. One that pauses returns at least once.
func (d Drawn) lasts() time.Duration { return max(time.Minute, d.period*3/2) }

// String returns all parameters.
func (d Drawn) String() string {
	text := fmt.Sprintf("%s: %s of %.3g %s", d.Role.Name, d.kind.name, d.amount(), d.kind.unit)
	for _, detail := range []struct {
		applies bool
		text    string
	}{
		{d.oneLink, "with n2 only"}, {d.noneOut, "inbound only"}, {d.noneIn, "outbound only"},
		{d.behind && d.kind.name == "clock offset", "behind"},
		{d.growth > 0, fmt.Sprintf("growing for %.0f s", d.growth.Seconds())},
		{d.period > 0, fmt.Sprintf("on for %.0f %% of every %.1f s", 100*d.onShare, d.period.Seconds())},
		{d.sync > 0, fmt.Sprintf("all hosts with syncs of %d ms and %d ms apart", d.sync.Milliseconds(), d.roundTrip.Milliseconds())},
		{d.peerLeaves, "and then n2 shuts down"},
	} {
		if detail.applies {
			text += ", " + detail.text
		}
	}
	return text
}

// PrepareGround gives all hosts their disks and distances.
func (d Drawn) PrepareGround(s *Site) {
	if d.sync == 0 {
		return
	}
	s.Network.SetRoundTrip(d.roundTrip)
	for _, n := range s.Nodes() {
		n.Disk.Degrade(rig.DiskSyncs, d.sync, 0)
	}
}

// Apply varies the fault until a time, and then leaves it as it is.
func (d Drawn) Apply(s *Site, until time.Time) {
	set, current := d.kind.prepare(s, d), 0.0
	for began, tick := time.Now(), time.Tick(20*time.Millisecond); time.Now().Before(until); <-tick {
		if amount := d.amountAt(time.Since(began)); amount != current {
			set(amount)
			current = amount
		}
	}
}

func ofLinks(name, unit string, harmless, dead float64, weather func(amount float64) rig.Weather) *kind {
	return &kind{name, unit, harmless, dead, true, func(s *Site, d Drawn) func(float64) {
		only := rig.Packets{NoneOut: d.noneOut, NoneIn: d.noneIn}
		if d.oneLink {
			only.Peer = s.Peer.IP
		}
		set := s.Network.Vary(s.Victim, only)
		return func(amount float64) {
			w := weather(amount)
			w.Seed = rand.Uint64() // or each period would lose the same packets
			set(w)
		}
	}}
}

func slowCalls(call rig.DiskCall) *kind {
	return &kind{"latency of " + string(call), "s", 0.001, 60, false, func(s *Site, d Drawn) func(float64) {
		degrade := degrader(s, d, call)
		return func(amount float64) { degrade(seconds(amount), 0) }
	}}
}

func failingCalls(call rig.DiskCall) *kind {
	return &kind{"failing " + string(call), "%", 0.1, 100, false, func(s *Site, d Drawn) func(float64) {
		degrade := degrader(s, d, call)
		return func(percent float64) { degrade(0, percent) }
	}}
}

// degrader returns a function that adds to the trouble that all disks have.
func degrader(s *Site, d Drawn, call rig.DiskCall) func(delay time.Duration, failing float64) {
	var usual time.Duration
	switch call {
	case rig.DiskSyncs:
		usual = d.sync
	case rig.DiskReads:
		s.repeat(func() {
			s.Victim.Disk.DropCaches()
			<-time.After(time.Second)
		})
	case rig.DiskWrites:
	}
	return func(delay time.Duration, failing float64) { s.Victim.Disk.Degrade(call, usual+delay, failing) }
}

// throttle stops and continues the node, as a hypervisor or a quota does.
func throttle(s *Site, _ Drawn) func(float64) {
	const period, leastRun = 100 * time.Millisecond, 10 * time.Millisecond
	var percent atomic.Pointer[float64]
	percent.Store(new(0.0))
	s.repeat(func() {
		given := percent.Load()
		share := *given / 100
		run := max(leastRun, time.Duration(share*float64(period)))
		<-time.After(run)
		if share == 0 {
			return
		}
		s.Victim.Pause()
		defer s.Victim.Continue()
		end := time.Now().Add(time.Duration(float64(run) * (1 - share) / share))
		for percent.Load() == given && time.Now().Before(end) {
			<-time.After(min(leastRun, time.Until(end)))
		}
	})
	return func(amount float64) { percent.Store(&amount) }
}

func reboot(s *Site, _ Drawn) func(float64) {
	return func(away float64) {
		if away == 0 {
			return
		}
		s.shutDown(s.Victim)
		<-time.After(seconds(away))
		s.Victim.Restart()
		rig.WaitReady(s.t, s.Victim)
	}
}

// shutDown ends a node as its host does before a reboot.
func (s *Site) shutDown(n *rig.Node) {
	if code := n.Leave(2 * time.Minute); code != 0 {
		s.t.Fatalf("%s has exited with %d", n.Name, code)
	}
}

func offsetClock(s *Site, d Drawn) func(float64) {
	return func(offset float64) {
		if d.behind {
			offset = -offset
		}
		if err := s.Victim.StepClock(seconds(offset)); err != nil {
			s.t.Fatal(err)
		}
	}
}

// repeat calls a function again and again, until the test ends.
func (s *Site) repeat(do func()) {
	var (
		ended atomic.Bool
		work  sync.WaitGroup
	)
	s.t.Cleanup(func() {
		ended.Store(true)
		work.Wait()
	})
	work.Go(func() {
		for !ended.Load() {
			do()
		}
	})
}
