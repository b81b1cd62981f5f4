//go:build shortdays

package calendar

import "time"

// An hour is longer than its share of the day: it must still outlast a restart or an election.
const (
	Hour = 30 * time.Second
	Day  = time.Minute
)
