package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func TestStatementThatWaitsForMemoryDoesNotCompute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // until the budget's goroutine has ended
		node := ram.New(64 << 20)
		budget := NewBudget(NewCores(1)).ChargeTo(node, "a")
		c, err := Open(t.Context(), emptySource{}, t.TempDir(), budget)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.cpu.begin(t.Context(), "a", 0); err != nil {
			t.Fatal(err)
		}
		other := node.Open(ram.Use{App: "other"})
		other.Add(60 << 20)
		time.AfterFunc(time.Second, func() {
			if held := len(budget.places) + budget.cores.appPlaces.Held(); held > 0 {
				t.Errorf("it holds %d places while it waits", held)
			}
			other.Close()
		})
		c.memory.result = 16 << 20
		if err := (interrupt{t.Context(), c}).Err(); err != nil || !c.cpu.hasPlace {
			t.Errorf("it doesn't go on: %v", err)
		}
		if c.cpu.end(); c.Computed() > 0 {
			t.Error("the wait counts as CPU time")
		}
	})
}

// emptySource is enough to open a connection.
type emptySource struct{ Source }

func (emptySource) Read() (pages.Reader, error) { return pages.NewChanges(nil, ""), nil }
func (emptySource) Done()                       {}
