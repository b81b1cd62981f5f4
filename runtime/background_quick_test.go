package runtime

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGuestWaitsOnceAndBrieflyForAQuickStatement(t *testing.T) {
	t.Parallel()
	for takes, want := range map[time.Duration]bool{quickCall: true, time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &call{on: &resource{quick: true}, news: make(chan struct{})}, time.Now()
			var needsEvent bool
			time.AfterFunc(takes, func() {
				c.done.Store(true)
				needsEvent = !c.awaited.Load()
				close(c.news)
			})
			got := c.doneSoon()
			if again := c.doneSoon(); got != want || again || time.Since(began) != min(takes, quickWait) {
				t.Errorf("for a statement of %s, got %t and %t after %s", takes, got, again, time.Since(began))
			}
			if <-c.news; needsEvent == got {
				t.Errorf("the guest has the result: %t; it gets an event: %t", got, needsEvent)
			}
		})
	}
}
