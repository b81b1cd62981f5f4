package objects

import "time"

// queryTime is how long a guest may wait for a call of D1. An alarm may spend all its time on one.
const queryTime = alarmTime

// LimitQuery resets the object unless the timer is stopped in time. An object outlasts the requests
// that call it, so nothing else would end a statement that runs forever.
func (g *Guest) LimitQuery() *time.Timer {
	return time.AfterFunc(queryTime, func() {
		g.Fail(Errorf(Reset, "its call of D1 has run for %s, which is the limit: split the work, or move it into a job", queryTime))
	})
}
