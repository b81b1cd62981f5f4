package raftgroup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

func abc() []string { return []string{"a", "b", "c"} }

func TestCallsFollowAHintAndRememberIt(t *testing.T) {
	var l Locator
	asked := ""
	for range 2 {
		l.Ask(t.Context(), abc, func(_ context.Context, id string) (bool, string) {
			asked += id
			return id != "c", "c"
		})
	}
	if asked != "acc" {
		t.Errorf("asked %s", asked)
	}
}

// Calls for keys waited for a frozen leader until their time was up.
func TestCallLeavesAFrozenLeaderAfterTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		l := Locator{Leader: func() (string, bool) { return abc()[min(2, time.Since(began)/time.Second*2)], false }}
		l.Ask(t.Context(), abc, func(ctx context.Context, id string) (bool, string) {
			if id != "c" {
				<-ctx.Done()
			}
			return id != "c", ""
		})
		if took := time.Since(began); took != time.Second {
			t.Errorf("the call took %s", took)
		}
	})
}

// Calls for keys went back and forth without a pause.
func TestNodesThatNameEachOtherAreAskedOnceInARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), RetryDelay/2)
		defer cancel()
		asked := ""
		if new(Locator).Ask(ctx, abc, func(_ context.Context, id string) (bool, string) {
			asked += id
			return true, map[string]string{"a": "c", "c": "a"}[id]
		}) || asked != "acb" {
			t.Errorf("asked %s", asked)
		}
	})
}

func TestEachAttemptPassesTheGate(t *testing.T) {
	for _, self := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, attempts := Locator{Leader: func() (string, bool) { return "a", self }}, 0
			ctx := retry.WithGate(t.Context(), func(context.Context) error {
				if attempts > 0 {
					return context.Canceled
				}
				return nil
			})
			final := l.Ask(ctx, abc, func(context.Context, string) (bool, string) {
				attempts++
				return attempts == 1, ""
			})
			if final || attempts != 1 {
				t.Errorf("%d attempts; on the leader: %t", attempts, self)
			}
		})
	}
}
