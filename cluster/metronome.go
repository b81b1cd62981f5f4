package cluster

import "time"

// metronome fires at whole periods since the start of gossip, so that all periodic work happens at
// the same instants. An idle process pays for each wakeup, not for how much it does then.
type metronome struct {
	*time.Timer

	start  time.Time
	period time.Duration
	due    time.Time // of the next tick
}

func newMetronome(start time.Time, period time.Duration) *metronome {
	m := &metronome{start: start, period: period, Timer: time.NewTimer(period)}
	m.next()
	return m
}

// next schedules the next tick. Missed ticks are skipped.
func (m *metronome) next() {
	wait := m.period - time.Since(m.start)%m.period
	m.due = time.Now().Add(wait)
	m.Reset(wait)
}

func (m *metronome) stop() { m.Stop() }
