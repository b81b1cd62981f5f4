package budget

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// webSockets opens WebSockets of 1 MiB until one is refused.
func webSockets(t *testing.T, b *Budget, account *Account) (all []*visitor, refused error) {
	t.Helper()
	for {
		v := mustAdmit(t, b, account, 256*mib, 8*mib)
		if err := v.Stay(); err != nil {
			v.Release()
			return all, err
		}
		v.respond()
		v.rest(mib)
		v.Settle()
		all = append(all, v)
	}
}

func TestWebSocketsAreRefusedBeyondTheShareOfStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, chat := newBudget(1600*mib), new(Account)
		all, err := webSockets(t, b, chat)
		if len(all) != 1200 || rpc.CodeOf(err) != rpc.ResourceExhausted || !isShort(err) {
			t.Fatalf("after %d WebSockets: %v", len(all), err)
		}
		began := time.Now()
		mustAdmit(t, b, new(Account), 256*mib, 8*mib).Release()
		for _, v := range all { // one message for all
			if !v.Has(8 * mib) {
				t.Fatal("a guest has to wait for its memory")
			}
			v.rest(mib)
			v.Settle()
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("a request has waited for %s", took)
		}
		all[0].Release()
		if more, _ := webSockets(t, b, chat); len(more) != 1 {
			t.Errorf("%d WebSockets take the place of one", len(more))
		}
	})
}
