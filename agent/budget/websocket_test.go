package budget

import (
	"context"
	"sync"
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

// WebSockets grow with their first message. A burst of requests then closed some of them.
func TestFullNodeClosesWebSocketsOnlyIfNoRequestFits(t *testing.T) {
	for grown, closes := range map[uint64]bool{mib * 11 / 10: false, mib * 12 / 10: true} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Second) // until the budget has stopped looking for memory
			b, chat := newBudget(400*mib), new(Account)
			all, _ := webSockets(t, b, chat)
			for _, v := range all {
				v.use(8 * mib)
				v.rest(grown)
				v.Settle()
				context.AfterFunc(v.ctx, v.Release)
			}
			time.Sleep(streamAfter)
			var burst sync.WaitGroup
			for range 6 {
				burst.Go(func() {
					defer mustAdmit(t, b, chat, 256*mib, 8*mib).Release()
					time.Sleep(2 * patience)
				})
			}
			burst.Wait()
			closed := 0
			for _, v := range all {
				if v.ctx.Err() != nil {
					closed++
				}
			}
			if closed > 0 != closes {
				t.Errorf("%d of %d WebSockets with %d bytes were closed", closed, len(all), grown)
			}
		})
	}
}

// On a busy host, one message took over ten seconds to reach all guests, and the last were ended.
func TestSlowBroadcastClosesNoWebSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // until the budget has stopped looking for memory
		all, _ := webSockets(t, newBudget(100*mib), new(Account))
		began := time.Now()
		var woken sync.WaitGroup
		for _, v := range all {
			woken.Go(func() {
				if !v.use(8*mib) || v.ctx.Err() != nil {
					t.Error(context.Cause(v.ctx))
				}
				time.Sleep(time.Second / 2)
				v.rest(mib)
				v.Settle()
			})
		}
		woken.Wait()
		if took := time.Since(began); took <= longestWait {
			t.Errorf("the message took only %s", took)
		}
	})
}
