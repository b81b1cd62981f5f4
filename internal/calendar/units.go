//go:build !shortdays

package calendar

import "time"

// The units have their usual lengths.
const (
	Hour = time.Hour
	Day  = 24 * time.Hour
)
