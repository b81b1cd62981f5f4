package health

import "time"

// Tick is the time that passes in each step of a score.
const Tick = 250 * time.Millisecond

const (
	// Noticeable is the least duration that can count as late.
	Noticeable = 200 * time.Millisecond
	// timesWorse is how many times as long as on the peers late work takes.
	timesWorse = 4

	// A bad tick adds gain to the level, and each tick takes leak from it. So four bad seconds fill
	// the bucket, and it is empty 25 s later. It fills at all if more than an eighth of the time is
	// bad.
	gain, leak = 0.075, 0.01
	// acuteFrom is the level that a full bucket has after five good seconds.
	acuteFrom = 0.8

	firstProbation, longestProbation = 20 * time.Second, time.Hour
	// forgetAfter is how long a host must be well until its next fault is no relapse.
	forgetAfter = time.Hour
)

// Score holds the recent trouble of a host. The zero value is a healthy host.
type Score struct {
	// Level is 0 without recent trouble, and 1 if the bucket is full.
	Level float64

	probation time.Duration // the length of the latest one; 0 once it is forgotten
	left      time.Duration // of that probation
	well      time.Duration // since it ended
}

// after returns the score one tick later. bad is the number of bad ticks that the tick counts for.
func (s Score) after(bad float64) Score {
	s.Level = min(max(s.Level+bad*gain-leak, 0), 1)
	switch {
	case s.Level == 1:
		if !s.sick() {
			s.probation = min(max(2*s.probation, firstProbation), longestProbation)
		}
		s.left, s.well = s.probation, 0
	case s.sick():
		s.left -= Tick
	case s.well < forgetAfter && s.probation > 0:
		s.well += Tick
	default:
		s.probation, s.well = 0, 0
	}
	return s
}

// sick reports whether the bucket was full, and the probation since then isn't over.
func (s Score) sick() bool { return s.left > 0 }

func (s Score) acute() bool { return s.sick() && s.Level >= acuteFrom }

// Troubled reports whether the host should be watched closely.
func (s Score) Troubled() bool { return s.Level > 0 || s.sick() }
