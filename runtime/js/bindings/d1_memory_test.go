package bindings

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/sql/memory"
)

type unobserved struct{ capability.Observer }

func (unobserved) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (unobserved) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

// The rows of 40 batches took more than 1 GiB on a node with 512 MiB.
func TestRowsNeedRoomInTheMemoryOfTheNode(t *testing.T) {
	for _, tc := range []struct {
		text  string
		count int
		fails bool
	}{
		{"SELECT zeroblob(500000)", 4, false},
		{"SELECT zeroblob(500000)", 40, true},
		{"SELECT zeroblob(9000000)", 1, true},
		{"CREATE TABLE t (v); INSERT INTO t VALUES (1) RETURNING zeroblob(9000000)", 1, false},
		{"CREATE TABLE t (v); SELECT zeroblob(9000000)", 1, false},
		{"WITH n(v) AS (SELECT 9000000) SELECT zeroblob(v) FROM n;", 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Second) // until the budget's goroutine has ended
			node := ram.New(8 << 20)
			// SQLite itself isn't charged, as if it ran on another node.
			session := memory.NewSession(capability.Caller{Name: "a"}, unobserved{}, t.TempDir(), 64<<20, nil)
			defer session.Close()
			session.ChargeTo(node)
			d := d1Connection{
				Connection: capability.Connection{Number: 1, CapabilityID: capability.MemoryProvider},
				session:    session, buffers: node.Open(ram.Use{App: "a", For: ram.Work}),
			}
			_, err := d.transact(t.Context(), slices.Repeat([]query{{statements: []string{tc.text}}}, tc.count), true, 1<<30)
			if (err != nil) != tc.fails || tc.fails && !strings.Contains(err.Error(), "short of memory") {
				t.Errorf("%+v: got %v", tc, err)
			}
			if d.releaseRows(); len(node.Usage()) > 0 {
				t.Errorf("%+v: %v stays charged", tc, node.Usage())
			}
		})
	}
}
