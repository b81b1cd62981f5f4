package clock

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Patience is counted in calls of [Clock.Round], so that a pause of this process uses none of it.
const (
	// RoundEvery is the interval between calls of [Clock.Round].
	RoundEvery = time.Second
	// firstRounds is how long a node with a leader waits for the time of another node. Nodes of early
	// versions tell none, and neither do those that can't be reached over UDP.
	firstRounds = 10
	// A time counts for keptRounds, and roundsPerNode more for each node, since gossip pings the nodes
	// in turn.
	keptRounds, roundsPerNode = 60, 2
	// inARow is how many measurements must agree until a node's clock is blamed.
	inARow = 3
	// farthest limits offsets, so that their differences don't overflow.
	farthest = 100 * 365 * 24 * time.Hour
)

// Clock holds what a node knows about its own clock and those of the others. It is safe for
// concurrent use. The methods that tell the time also work on a nil Clock, which believes this
// host's clock.
type Clock struct {
	wall    func(now time.Time) time.Time // returns its argument, except in tests
	current atomic.Pointer[state]

	mu     sync.Mutex       // guards the fields below, and changes of current
	peers  map[string]*peer // by node id
	voters []string         // their ids; empty if this node doesn't know them
	led    int              // for how many rounds this node has known a leader
	alone  bool
}

// state is a verdict, and the readings that it was made for.
type state struct {
	verdict

	wall, time reading
}

// reading is what a clock showed at a moment.
type reading struct{ shown, at time.Time }

// continued returns what the clock shows at another moment, unless it has jumped.
func (r reading) continued(now time.Time) time.Time { return r.shown.Add(now.Sub(r.at)) }

// ahead returns how far the continued reading is ahead of what another clock shows now.
func (r reading) ahead(other, now time.Time) time.Duration {
	return min(max(r.continued(now).Round(0).Sub(other), -farthest), farthest)
}

// peer is what another node has told.
type peer struct {
	latest, settled reading // settled is zero until enough measurements have agreed
	agreed          int     // how many measurements in a row agree with latest
	rounds          int     // since latest
}

// New returns a clock that has heard no other node yet.
func New() *Clock {
	c, now := &Clock{wall: func(now time.Time) time.Time { return now }, peers: map[string]*peer{}}, time.Now()
	c.current.Store(&state{wall: reading{now, now}, time: reading{now, now}})
	return c
}

// Heard takes the time that another node has told in an answer that has just arrived.
func (c *Clock) Heard(nodeID string, told time.Time, roundTrip time.Duration) {
	if roundTrip >= Noise {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, at := c.peers[nodeID], time.Now().Add(-roundTrip/2)
	if p == nil {
		p = &peer{}
		c.peers[nodeID] = p
	}
	if p.latest.ahead(told, at).Abs() > Noise {
		p.agreed, p.settled = 0, reading{}
	}
	p.latest, p.agreed, p.rounds = reading{told, at}, p.agreed+1, 0
	if p.agreed >= inARow {
		p.settled = p.latest
	}
	c.decideLocked()
}

// SetVoters names the nodes whose clocks can outvote another one. Other nodes are less trusted, and
// may be many. Without any ids, all nodes count.
func (c *Clock) SetVoters(ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.voters = ids
	c.decideLocked()
}

func (c *Clock) votesLocked(nodeID string) bool {
	return len(c.voters) == 0 || slices.Contains(c.voters, nodeID)
}

// Round tells the clock how many nodes are known, including this one and the dead ones, and whether
// they have a leader.
func (c *Clock) Round(nodes int, hasLeader bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, p := range c.peers {
		p.rounds++
		if p.rounds > keptRounds+nodes*roundsPerNode {
			delete(c.peers, id)
		}
	}
	c.led++
	if !hasLeader {
		c.led = 0
	}
	c.alone = hasLeader && (nodes <= 1 || c.led > firstRounds)
	c.decideLocked()
}

func (c *Clock) decideLocked() *state {
	last, now := c.current.Load(), time.Now()
	wall := c.wall(now)
	e := evidence{before: last.time.ahead(wall, now), confirmed: last.standing == confirmed, alone: c.alone}
	jumped := last.wall.ahead(wall, now).Abs() > Noise
	for id, p := range c.peers {
		offset := p.latest.ahead(wall, now)
		e.peers = append(e.peers, offset)
		if c.votesLocked(id) {
			e.voters = append(e.voters, offset)
		}
		if jumped { // only its next answer shows whether its clock has jumped, too
			p.settled = reading{}
		}
	}
	next := &state{verdict: decide(e), wall: reading{wall, now}, time: last.time}
	if next.shift == 0 {
		next.time = next.wall
	}
	c.current.Store(next)
	return next
}

// read returns the time, and the verdict about it. It takes no lock unless the clock has jumped.
func (c *Clock) read() (time.Time, verdict) {
	now := time.Now()
	if c == nil {
		return now, verdict{standing: confirmed}
	}
	s, wall := c.current.Load(), c.wall(now)
	switch {
	case s.wall.ahead(wall, now).Abs() > Noise:
		c.mu.Lock()
		defer c.mu.Unlock()
		s = c.decideLocked()
		return s.time.continued(time.Now()), s.verdict
	case s.shift != 0:
		return s.time.continued(now), s.verdict
	}
	return wall, s.verdict
}

// Now is like [time.Now], but ignores a jump of this host's clock that most clocks have not made.
func (c *Clock) Now() time.Time {
	now, _ := c.read()
	return now
}

// Limit returns t, or an earlier time if this node or most nodes say that t is still to come. It
// returns the zero time while this node has yet to hear the others. Whatever deletes by age must
// pass its present through Limit. A nil Clock returns t.
func (c *Clock) Limit(t time.Time) time.Time {
	return c.holdBack(t, func(v verdict) time.Duration { return v.most })
}

// Due is like [Clock.Limit], for work that must not be late either. Only more than half of the
// voters hold the time back, so one slow clock of two delays nothing on the other host.
func (c *Clock) Due(t time.Time) time.Time {
	return c.holdBack(t, func(v verdict) time.Duration { return v.outvoted })
}

func (c *Clock) holdBack(t time.Time, by func(verdict) time.Duration) time.Time {
	if c == nil {
		return t
	}
	now, v := c.read()
	if v.standing == unknown {
		return time.Time{}
	}
	if limit := now.Round(0).Add(min(by(v), 0)); limit.Before(t) {
		return limit
	}
	return t
}

// Latest is like [Clock.Now], but returns the time of most voters if that is later. A lifetime that
// begins at this time isn't cut short when a slow clock is corrected.
func (c *Clock) Latest() time.Time {
	now, v := c.read()
	return now.Round(0).Add(max(v.outvoted, 0))
}

// Expired reports whether a credential with this end has expired, by this host's clock or by
// [Clock.Latest].
func (c *Clock) Expired(end time.Time) bool {
	return !time.Now().Before(end) || !c.Latest().Before(end)
}

// Offsets returns how far the clocks of the other nodes are ahead of this host's, by node id. It
// has only those that several measurements agree on.
func (c *Clock) Offsets() map[string]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offsetsLocked()
}

func (c *Clock) offsetsLocked() map[string]time.Duration {
	c.decideLocked() // it notices a jump
	offsets, now := map[string]time.Duration{}, time.Now()
	for id, p := range c.peers {
		if !p.settled.at.IsZero() {
			offsets[id] = p.settled.ahead(c.wall(now), now)
		}
	}
	return offsets
}

// Outvoted reports whether the wall clock of a node differs from those of most voters by more than
// a duration. self is the id of this node.
func (c *Clock) Outvoted(nodeID, self string, by time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	offsets := c.offsetsLocked()
	offsets[self] = 0
	maps.DeleteFunc(offsets, func(id string, _ time.Duration) bool { return id != nodeID && !c.votesLocked(id) })
	offset, known := offsets[nodeID]
	return known && outvote(offset, slices.Collect(maps.Values(offsets)), by) != 0
}
