//go:build !shortdays

package calendar

import "time"

// The units have their usual lengths.
const (
	Hour = time.Hour //nolint:revive // it is a unit
	Day  = 24 * time.Hour
)
