package output

import (
	"testing"
	"time"
)

func TestAgesAreShort(t *testing.T) {
	now := time.Now()
	for d, want := range map[time.Duration]string{
		-time.Second:               "0s", // clocks of two hosts differ
		59 * time.Second:           "59s",
		90 * time.Second:           "1m30s",
		3*time.Hour + time.Minute:  "3h1m",
		50 * time.Hour:             "2d2h",
		400*24*time.Hour + 1000000: "400d0h",
	} {
		then := now.Add(-d)
		if got := Age(&then, now); got != want {
			t.Errorf("an age of %s is formatted as %s, want %s", d, got, want)
		}
	}
}
