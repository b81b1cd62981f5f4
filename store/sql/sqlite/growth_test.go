package sqlite

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

func (emptySource) App() string             { return "a" }
func (emptySource) Patience() time.Duration { return time.Second }

// Twelve statements with a few large values took 1.4 GiB on a node with 512 MiB.
func TestShortStatementGrowsOnlyWithinTheBudget(t *testing.T) {
	for _, tc := range []struct {
		bytes string
		short time.Duration
		fails bool
	}{{"9e6", time.Second, false}, {"9e6", time.Minute, true}, {"3e6", time.Minute, true}} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Second) // until the budget's goroutine has ended
			node := ram.New(64 << 20)
			c, err := Open(t.Context(), emptySource{}, t.TempDir(), NewBudget(NewCores(1)).ChargeTo(node, "a"))
			if err != nil {
				t.Fatal(err)
			}
			other := node.Open(ram.Use{App: "other"})
			other.Add(62 << 20)
			defer time.AfterFunc(tc.short, other.Close).Stop()
			s, _, err := c.Prepare(t.Context(), "SELECT length(randomblob("+tc.bytes+"))")
			if err != nil {
				t.Fatal(err)
			}
			err = s.Run(t.Context(), ArgumentsOf(&capability.Statement{}), &capability.Result{})
			if (err != nil) != tc.fails || tc.fails && !strings.Contains(err.Error(), "short of memory") {
				t.Errorf("%+v: got %v", tc, err)
			}
			if free, _ := node.Free(ram.Databases); free < 0 || c.memory.size() > c.memory.held {
				t.Errorf("%+v: it has %d bytes, %d are charged, and %d are free", tc, c.memory.size(), c.memory.held, free)
			}
			if c.Close(); node.Usage()["a"] != (ram.Amounts{}) || len(c.cpu.budget.places) > 0 {
				t.Errorf("%+v: the closed connection holds memory or a place", tc)
			}
		})
	}
}

func TestOpenStopsWaitingForMemoryWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // until the budget's goroutine has ended
		node, began := ram.New(64<<20), time.Now()
		node.Open(ram.Use{App: "other"}).Add(64 << 20)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := Open(ctx, emptySource{}, t.TempDir(), NewBudget(NewCores(1)).ChargeTo(node, "a"))
		if err == nil || time.Since(began) != time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
