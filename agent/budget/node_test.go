package budget

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

func withNode(t *testing.T, test func(*testing.T, *ram.Budget, *Budget)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // until both budgets have stopped looking for memory
		node := ram.New(160 * mib)
		b := New(node, func() uint64 { return 0 }, func(uint64) {})
		defer node.OnShortage(b.Shrink)()
		test(t, node, b)
	})
}

func TestStarvedRequestEndsALargerProcess(t *testing.T) {
	withNode(t, func(t *testing.T, node *ram.Budget, b *Budget) {
		t.Helper()
		var process *ram.Account
		process = node.Open(ram.Use{App: "large", End: func(error) { process.Close() }})
		process.Add(140 * mib)
		shop := &Account{App: "shop"}
		if mustAdmit(t, b, shop, 64*mib, 10*mib).Release(); len(node.Usage()) != 1 {
			t.Errorf("after a request that fits: %v", node.Usage())
		}
		if mustAdmit(t, b, shop, 64*mib, 40*mib).Release(); len(node.Usage()) != 0 {
			t.Errorf("after one that doesn't: %v", node.Usage())
		}
	})
}

func TestProcessGetsWhatWaitingRequestsHaveNotTouched(t *testing.T) {
	withNode(t, func(t *testing.T, node *ram.Budget, b *Budget) {
		t.Helper()
		v := mustAdmit(t, b, &Account{App: "shop"}, 256*mib, 140*mib)
		defer v.Release()
		process := node.Open(ram.Use{App: "other"})
		if process.Try(50 * mib) {
			t.Fatal("the request doesn't count")
		}
		v.rest(mib)
		if err := process.Take(t.Context(), 50*mib); err != nil || v.ctx.Err() != nil {
			t.Errorf("the process gets %v, and the request %v", err, v.ctx.Err())
		}
	})
}

// The node charges the part of its heap that no account has. It charged WebSockets twice that way.
func TestNodeKnowsTheHeapOfWaitingGuests(t *testing.T) {
	withNode(t, func(t *testing.T, node *ram.Budget, b *Budget) {
		t.Helper()
		v := mustAdmit(t, b, new(Account), 64*mib, 8*mib)
		v.Rest(func() (bytes, heap uint64) { return 3 * mib, mib })
		v.Settle()
		_, waiting := node.HeapRange()
		v.Release()
		if ended, _ := node.HeapRange(); waiting != mib || ended != 0 {
			t.Errorf("%d bytes of the heap are charged while the guest waits, and %d after its end", waiting, ended)
		}
	})
}
