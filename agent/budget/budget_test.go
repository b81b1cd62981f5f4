package budget

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const mib = 1 << 20

func newBudget(total uint64) *Budget {
	return New(nil, func() uint64 { return total }, func(uint64) {})
}

// visitor is a request and its guest.
type visitor struct {
	*Claim

	ctx        context.Context //nolint:containedctx // ends with the guest
	cancel     context.CancelCauseFunc
	responding atomic.Pointer[time.Time]
}

func (v *visitor) Responding() (since time.Time, ok bool) {
	if began := v.responding.Load(); began != nil {
		return *began, true
	}
	return time.Time{}, false
}

func (v *visitor) respond() { v.responding.CompareAndSwap(nil, new(time.Now())) }

func (v *visitor) End(cause error) { v.cancel(cause) }

func (v *visitor) use(size uint64) bool { return v.Has(size) || v.Await(size) }

func (v *visitor) rest(resident uint64) { v.Rest(func() (uint64, uint64) { return resident, 0 }) }

func admit(ctx context.Context, b *Budget, account *Account, limit uint64) (v *visitor, err error) {
	v = new(visitor)
	v.ctx, v.cancel = context.WithCancelCause(ctx)
	v.Claim, err = b.Admit(v.ctx, account, limit, v)
	return v, err
}

func mustAdmit(t *testing.T, b *Budget, account *Account, limit, size uint64) *visitor {
	t.Helper()
	v, err := admit(t.Context(), b, account, limit)
	if err != nil || !v.use(size) {
		t.Fatalf("a guest doesn't get %d bytes: %v, %v", size, err, context.Cause(v.ctx))
	}
	return v
}

// stream starts a guest that waits in the middle of its response until it is ended.
func stream(t *testing.T, b *Budget, account *Account, resident uint64) *visitor {
	t.Helper()
	v := mustAdmit(t, b, account, 256*mib, 8*mib)
	v.respond()
	v.rest(resident)
	context.AfterFunc(v.ctx, v.Release)
	return v
}

func isShort(err error) bool {
	return err != nil && rpc.FromError(err).Details[rpc.ShortOfMemory] != ""
}

func TestOverloadedInstanceLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(8 * mib)
		var busy, calm Account
		var guests []*visitor
		for range 6 { // three quarters
			guests = append(guests, mustAdmit(t, b, &busy, mib, mib))
		}
		served := make(chan *Account, usualQueue+1)
		ask := func(a *Account) {
			if _, err := admit(t.Context(), b, a, mib); err == nil {
				served <- a
			}
		}
		for range usualQueue {
			go ask(&busy)
		}
		time.Sleep(burstTime)
		began := time.Now()
		_, err := admit(t.Context(), b, &busy, mib)
		if rpc.CodeOf(err) != rpc.ResourceExhausted || rpc.RetryAfter(err) == 0 || !isShort(err) || !b.Short() {
			t.Errorf("a full queue returns %v", err)
		}
		mustAdmit(t, b, &calm, mib, mib)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the refusal and the other instance have waited for %v", waited)
		}
		go ask(&calm)
		synctest.Wait()
		guests[0].Release()
		if <-served != &calm {
			t.Error("the instance with more guests is served first")
		}
		time.Sleep(longestWait + shortFor)
		if len(served) != 0 || b.Used() != 7*mib || b.Short() {
			t.Errorf("%d more were served, %d bytes are used, and short is %t", len(served), b.Used(), b.Short())
		}
	})
}

func TestCanceledRequestLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(mib)
		var a Account
		first := mustAdmit(t, b, &a, mib, mib)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := admit(ctx, b, &a, mib); err == nil || b.Short() {
			t.Errorf("the error is %v, and short is %t", err, b.Short())
		}
		first.Release()
		time.Sleep(time.Second)
		if b.Used() != 0 || a != (Account{usual: mib}) {
			t.Errorf("%d bytes are used by %+v", b.Used(), a)
		}
	})
}

func TestManySmallGuestsAreNoLackOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(1600 * mib)
		var a Account
		mustAdmit(t, b, &a, 64*mib, mib/8).Release()
		for range mostActive / 4 * 3 {
			mustAdmit(t, b, &a, 64*mib, mib/8)
		}
		if _, err := admit(t.Context(), b, &a, 64*mib); rpc.CodeOf(err) != rpc.ResourceExhausted || isShort(err) || b.Short() {
			t.Errorf("one more guest gets %v", err)
		}
		time.Sleep(time.Second)
	})
}

// After a deploy, all clients of an app reconnect at once.
func TestStreamsCountWhatTheyHaveWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(1600 * mib)
		var a Account
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				v, err := admit(t.Context(), b, &a, 256*mib)
				if err != nil {
					t.Error(err)
					return
				}
				defer v.Release()
				v.respond()
				for range 3 { // they wake at the same time, too
					if !v.use(8 * mib) {
						t.Error(context.Cause(v.ctx))
						return
					}
					v.rest(mib * 9 / 10)
					time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute)))
				}
			})
		}
		all.Wait()
		if b.Short() || b.Used() != 0 {
			t.Errorf("%d bytes are used, and short is %t", b.Used(), b.Short())
		}
	})
}

func TestShortRequestsGoOnWhenStreamsFillTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100 * mib)
		var a Account
		var streams []*visitor
		for range 30 {
			streams = append(streams, stream(t, b, &a, 4*mib))
			time.Sleep(streamAfter)
		}
		began := time.Now()
		mustAdmit(t, b, &a, 256*mib, 8*mib).Release()
		if waited := time.Since(began); waited > 2*patience || !b.Short() {
			t.Errorf("the request has waited for %v, and short is %t", waited, b.Short())
		}
		for n, v := range streams[:18] { // their share
			if err := context.Cause(v.ctx); err != nil {
				t.Errorf("stream %d was ended: %v", n, err)
			}
		}
		if err := context.Cause(streams[20].ctx); !isShort(err) || rpc.CodeOf(err) == rpc.ResourceExhausted {
			t.Errorf("a later stream has ended with %v", err)
		}
		time.Sleep(time.Second)
	})
}

func TestBloatedStreamEndsBeforeNewerOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100 * mib)
		var a Account
		old := stream(t, b, &a, mib)
		var others []*visitor
		for range 36 {
			others = append(others, stream(t, b, &a, 2*mib))
		}
		if !old.use(8 * mib) {
			t.Fatal("the stream can't wake")
		}
		old.rest(8 * mib)
		time.Sleep(streamAfter)
		mustAdmit(t, b, &a, 256*mib, 8*mib).Release()
		if old.ctx.Err() == nil || others[len(others)-1].ctx.Err() != nil {
			t.Errorf("the bloated stream has ended with %v, and the newest with %v", old.ctx.Err(), others[len(others)-1].ctx.Err())
		}
		time.Sleep(time.Second)
	})
}

func TestFloodOfStreamsEndsNoStreamOfAnotherInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100 * mib)
		var flooded, calm Account
		var flood []*visitor
		for range 15 {
			flood = append(flood, stream(t, b, &flooded, 4*mib))
			time.Sleep(streamAfter)
		}
		bloated := stream(t, b, &calm, mib)
		for range 20 {
			flood = append(flood, stream(t, b, &flooded, 4*mib))
			time.Sleep(streamAfter)
		}
		if !bloated.use(8 * mib) {
			t.Fatal("the stream can't wake")
		}
		bloated.rest(8 * mib)
		newest := stream(t, b, &calm, 4*mib)
		time.Sleep(streamAfter)
		for range 5 {
			flood = append(flood, stream(t, b, &flooded, 4*mib))
		}
		if bloated.ctx.Err() != nil || newest.ctx.Err() != nil {
			t.Errorf("the other instance's streams have ended with %v and %v", bloated.ctx.Err(), newest.ctx.Err())
		}
		if !slices.ContainsFunc(flood, func(v *visitor) bool { return v.ctx.Err() != nil }) {
			t.Error("no stream of the flood has ended")
		}
		time.Sleep(time.Second)
	})
}

func TestGuestsThatWaitBeforeTheirResponseAreNotEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100 * mib)
		var a Account
		var waiting []*visitor
		for range 9 {
			v := mustAdmit(t, b, &a, 8*mib, 8*mib)
			v.rest(8 * mib)
			waiting = append(waiting, v)
		}
		if _, err := admit(t.Context(), b, &a, 8*mib); !isShort(err) {
			t.Errorf("one more request gets %v", err)
		}
		for _, v := range waiting {
			if v.ctx.Err() != nil {
				t.Fatal(context.Cause(v.ctx))
			}
		}
		time.Sleep(time.Second)
	})
}

// Three uploads come to an app whose guests are usually small. If they grew side by side, none
// could finish.
func TestLargeGuestsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(400 * mib)
		var a Account
		mustAdmit(t, b, &a, 256*mib, 4*mib).Release()
		var all sync.WaitGroup
		for range 3 {
			v := mustAdmit(t, b, &a, 256*mib, 4*mib)
			all.Go(func() {
				defer v.Release()
				for size := uint64(5 * mib); size <= 250*mib; size += mib {
					if !v.use(size) {
						t.Errorf("at %d MiB: %v", size/mib, context.Cause(v.ctx))
						return
					}
					v.rest(size)
					time.Sleep(10 * time.Millisecond) // for the next part
				}
			})
		}
		time.Sleep(time.Second)
		began := time.Now()
		mustAdmit(t, b, &a, 256*mib, 4*mib).Release()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a small request has waited for %v", waited)
		}
		all.Wait()
	})
}

func TestGuestThatCanNeverFitEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(10 * mib)
		v, began := mustAdmit(t, b, new(Account), 64*mib, mib), time.Now()
		if v.use(11*mib) || !isShort(context.Cause(v.ctx)) || time.Since(began) > 0 {
			t.Errorf("it has ended with %v after %v", context.Cause(v.ctx), time.Since(began))
		}
	})
}

func TestInstanceRecoversFromLargeGuests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100 * mib)
		var a Account
		mustAdmit(t, b, &a, 100*mib, 90*mib).Release()
		mustAdmit(t, b, new(Account), 100*mib, 50*mib)
		for range 20 {
			mustAdmit(t, b, &a, 100*mib, mib).Release()
		}
		for range 10 {
			mustAdmit(t, b, &a, 100*mib, mib)
		}
	})
}

func TestGuestsNeverUseMoreThanTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 200 * mib
		b := newBudget(total)
		accounts := make([]Account, 3)
		var touched, served atomic.Int64 // what the guests could touch
		var all sync.WaitGroup
		for n := range 300 {
			all.Go(func() {
				random := rand.New(rand.NewPCG(1, uint64(n)))
				pause := func(most time.Duration) { time.Sleep(time.Duration(random.Int64N(int64(most)))) }
				pause(5 * time.Second)
				v, err := admit(t.Context(), b, &accounts[n%len(accounts)], 128*mib)
				if err != nil {
					return
				}
				defer v.Release()
				var size, mine int64
				touch := func(bytes int64) {
					if now := touched.Add(bytes - mine); now > total {
						t.Errorf("the guests may touch %d MiB", now/mib)
					}
					mine = bytes
				}
				defer touch(0)
				for range 1 + random.IntN(8) {
					if size += 1 + random.Int64N(mib<<random.IntN(5)); !v.use(uint64(size)) {
						return
					}
					touch(size)
					pause(5 * time.Millisecond)
					if n%2 == 0 {
						v.respond()
					}
					touch(size / 3)
					v.rest(uint64(size / 3))
					pause(time.Second)
				}
				served.Add(1)
			})
		}
		all.Wait()
		time.Sleep(time.Second)
		if b.state != (state{total: total}) || len(b.claims)+len(b.waiting) > 0 || served.Load() < 30 {
			t.Errorf("%d guests have finished, and have left %+v, %d claims and %d wishes",
				served.Load(), b.state, len(b.claims), len(b.waiting))
		}
		for _, a := range accounts {
			if a != (Account{usual: a.usual}) {
				t.Errorf("an account is left with %+v", a)
			}
		}
	})
}

// Guests that have begun came first in any case. On a busy machine, some stream was always waiting
// to continue, and new requests got status 503 although the streams needed little while they
// rested.
func TestStreamsThatKeepWakingLetARequestBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(256 * mib)
		var (
			account Account
			streams sync.WaitGroup
		)
		defer streams.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for range 60 {
			v := mustAdmit(t, b, &account, 256*mib, 8*mib)
			v.respond()
			v.rest(mib / 8)
			streams.Go(func() {
				defer v.Release()
				for time.Sleep(time.Second); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
					if !v.use(8 * mib) {
						t.Error("a stream was ended")
						return
					}
					time.Sleep(300*time.Millisecond + rand.N(300*time.Millisecond)) // it waits for a processor
					v.rest(mib / 8)
				}
			})
		}
		time.Sleep(3 * time.Second)
		for range 10 {
			mustAdmit(t, b, &account, 256*mib, 8*mib).Release()
		}
	})
}
