package rig

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"time"
)

// Weather describes a bad link. It applies to each packet in either direction.
type Weather struct {
	// Latency of a packet.
	Delay time.Duration `json:"delay"`
	// Percentages of packets that are lost, duplicated, or delayed up to twice as long, which
	// reorders them.
	Lost    float64 `json:"lost"`
	Doubled int     `json:"doubled"`
	HeldUp  int     `json:"held_up"`
	// Bits per second in each direction; 0 for no limit.
	Rate int64 `json:"rate,omitzero"`
	// A packet is dropped if the rate would make it wait longer than this for others; 50 ms by
	// default.
	Queue time.Duration `json:"queue,omitzero"`
	// Packets with more bytes, including the IP header, are dropped without a message to their
	// sender; 0 for no limit.
	Largest int `json:"largest,omitzero"`
	// Determines what happens to each packet.
	Seed uint64 `json:"seed"`
}

// Mbit is a megabit per second, as the rate of a [Weather].
const Mbit = 1_000_000

// direction is the way that a packet takes through the link of a host.
type direction int

const (
	outbound direction = iota
	inbound
)

// link is a link with the state of its queues and its random generator.
type link struct {
	Weather

	random *rand.Rand
	busy   [2]time.Time // when the queue of each direction will be empty
	only   Packets
}

// Packets selects some of the packets on a host's link. The zero value selects all.
type Packets struct {
	// Peer is the address of the only other end, or "".
	Peer string
	// These fields leave one direction out.
	NoneOut, NoneIn bool
}

// affects reports whether the weather applies to a packet from or to another address.
func (l *link) affects(way direction, other netip.Addr) bool {
	spared := way == outbound && l.only.NoneOut || way == inbound && l.only.NoneIn
	return !spared && (l.only.Peer == "" || l.only.Peer == other.String())
}

func newLink(w Weather) *link { return &link{Weather: w, random: rand.New(rand.NewPCG(w.Seed, 0))} }

// carry returns the times at which the copies of a packet leave the link. If the link has a rate,
// packets must enter it in the order of their times.
func (l *link) carry(way direction, size int, at time.Time) (leave []time.Time) {
	if l.Largest > 0 && size > l.Largest {
		return nil
	}
	if l.Rate > 0 {
		wait := max(0, l.busy[way].Sub(at))
		if wait > cmp.Or(l.Queue, 50*time.Millisecond) {
			return nil
		}
		at = at.Add(wait + time.Duration(int64(size)*8*int64(time.Second)/l.Rate))
		l.busy[way] = at
	}
	for _, delay := range l.fate() {
		leave = append(leave, at.Add(delay))
	}
	return leave
}

// fate returns the delay for each copy of the next packet, or nothing if it is lost.
func (l *link) fate() []time.Duration {
	if l.of100(l.Lost) {
		return nil
	}
	arrives := []time.Duration{l.Delay}
	if l.of100(float64(l.Doubled)) {
		arrives = append(arrives, l.Delay)
	}
	for i := range arrives {
		if l.of100(float64(l.HeldUp)) {
			arrives[i] += time.Duration(l.random.Int64N(int64(l.Delay) + 1))
		}
	}
	return arrives
}

func (l *link) of100(percent float64) bool {
	const steps = 10_000 // in one percent
	return float64(l.random.IntN(100*steps)) < percent*steps
}
