package clock

import (
	"slices"
	"time"
)

const (
	// Noise is the most that two measurements of the same clock differ.
	Noise = time.Second
	// Tolerance is the offset from which a clock is off. From twice as much, events can be missed.
	Tolerance = 5 * time.Second
)

// evidence is what a node knows about the time. Durations say how far a time is ahead of its wall
// clock.
type evidence struct {
	before    time.Duration // the time that follows from the last verdict; not 0 after a jump
	confirmed bool          // the last verdict was confirmed
	peers     []time.Duration
	voters    []time.Duration // those of the peers
	alone     bool            // no other node is going to tell its time
}

// standing says what the other clocks make of a node's time.
type standing int

const (
	unknown standing = iota // the other nodes have not been heard
	disputed
	confirmed
)

// verdict is the time that a node goes by.
type verdict struct {
	standing standing
	shift    time.Duration // how far the time is ahead of the wall clock; 0 unless a jump is ignored
	most     time.Duration // if disputed, how far most clocks are at least ahead of the time
	// outvoted is how far more than half of the voters are at least ahead of the time, or behind it.
	// It is 0 within the tolerance.
	outvoted time.Duration
}

// decide chooses between the wall clock and the time before its jump, and compares the choice with
// the median of all clocks. It is pure.
func decide(e evidence) (v verdict) {
	jumped := e.before.Abs() > Noise
	if len(e.peers) == 0 {
		if e.alone || e.confirmed && !jumped {
			v.standing = confirmed
		}
		return v
	}
	all := append(slices.Clone(e.peers), 0)
	if e.confirmed && len(all)%2 == 0 { // of two clocks, the one that has not jumped is right
		all = append(all, e.before)
	}
	low, high := medians(all)
	distance := func(t time.Duration) time.Duration { return max((t - low).Abs(), (t - high).Abs()) }
	if jumped && distance(e.before) < distance(0) {
		v.shift = e.before
	}
	v.standing = confirmed
	if distance(v.shift) > Tolerance {
		v.standing, v.most = disputed, low-v.shift
	}
	v.outvoted = outvote(v.shift, append(slices.Clone(e.voters), v.shift), Tolerance)
	return v
}

// outvote returns how far more than half of all times are at least ahead of one of them, or behind
// it. It returns 0 unless that exceeds a tolerance.
func outvote(one time.Duration, all []time.Duration, tolerance time.Duration) time.Duration {
	low, high := medians(all)
	if by := min(max(one, low), high) - one; by.Abs() > tolerance {
		return by
	}
	return 0
}

// medians sorts the values, and returns the two in the middle. They are the same for an odd number.
func medians(all []time.Duration) (low, high time.Duration) {
	slices.Sort(all)
	return all[(len(all)-1)/2], all[len(all)/2]
}
