//go:build shortdays

package calendar

import "time"

// An hour is as long as a day, because it must still outlast several rounds of the leader.
const (
	Hour = time.Minute
	Day  = time.Minute
)
