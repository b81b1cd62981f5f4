package clocktest

import (
	"time"

	"github.com/wasmatrix/wasmatrix/internal/clock"
)

// Ahead returns the clock of a host that is ahead of two others.
func Ahead(by time.Duration) *clock.Clock {
	c := clock.New()
	SetAhead(c, by)
	return c
}

// SetAhead lets two other nodes tell that this host is ahead of them.
func SetAhead(c *clock.Clock, by time.Duration) {
	for _, id := range []string{"second", "third"} {
		c.Heard(id, time.Now().Round(0).Add(-by), 0)
	}
}
