package ram

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// withBudget runs a test in simulated time, with a budget of 160 MiB.
func withBudget(t *testing.T, test func(*testing.T, *Budget)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // until relieve has ended
		test(t, New(160*mib))
	})
}

// process returns an account that closes when it is ended, and a context with the cause of that.
func process(t *testing.T, b *Budget, app string, bytes int64) (*Account, context.Context) {
	t.Helper()
	ctx, end := context.WithCancelCause(t.Context())
	a := b.Open(Use{App: app, End: end})
	context.AfterFunc(ctx, a.Close)
	if !a.Try(bytes) {
		t.Fatalf("%s doesn't get %d bytes", app, bytes)
	}
	return a, ctx
}

func TestCachesShrinkBeforeAnythingFails(t *testing.T) {
	for _, p := range []Purpose{Caches, Code} {
		withBudget(t, func(t *testing.T, b *Budget) {
			t.Helper()
			cache := b.Open(Use{For: p})
			cache.Add(100 * mib)
			defer b.OnShortage(cache.Give)()
			if err := b.Open(Use{App: "a"}).Take(t.Context(), 120*mib); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if got := b.Usage()[""][p]; got != 30*mib || b.Short() {
				t.Errorf("%s keep %d bytes, and short is %t", p, got, b.Short())
			}
		})
	}
}

func TestLargestAppIsRefusedWhileOthersStillGetMemory(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		large, _ := process(t, b, "large", 140*mib)
		other, life := process(t, b, "other", 10*mib)
		err := large.Take(t.Context(), mib)
		if err == nil || !strings.Contains(err.Error(), "large holds the most with 140 MiB") || !b.Short() {
			t.Errorf("the largest app gets %v", err)
		}
		if life.Err() != nil || !other.Try(10*mib) {
			t.Error("the other app doesn't get the rest")
		}
	})
}

func TestWhoEndsTheLargestApp(t *testing.T) {
	for name, c := range map[string]struct {
		use   Use
		bytes int64
		ends  bool
	}{
		"a smaller app":     {Use{App: "new"}, 50 * mib, true},
		"a larger app":      {Use{App: "new"}, 110 * mib, false},
		"a reservation":     {Use{App: "new", Reserved: true}, 110 * mib, true},
		"a trial":           {Use{App: TrialOf("new")}, 50 * mib, false},
		"a compiler":        {Use{For: Compilers}, 50 * mib, false},
		"the app's own job": {Use{App: "large"}, 50 * mib, false},
	} {
		withBudget(t, func(t *testing.T, b *Budget) {
			t.Helper()
			_, large := process(t, b, "large", 100*mib)
			_, medium := process(t, b, "medium", 30*mib)
			err := b.Open(c.use).Take(t.Context(), c.bytes)
			if (err == nil) != c.ends || errors.As(context.Cause(large), new(*Error)) != c.ends || medium.Err() != nil {
				t.Errorf("%s gets %v, the largest app %v, and another one %v", name, err, context.Cause(large), medium.Err())
			}
		})
	}
}

func TestBodiesThatGrowTogetherAllFinish(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		var all sync.WaitGroup
		for range 40 {
			all.Go(func() {
				body := b.Open(Use{App: "a", For: Work})
				defer body.Close()
				for range 50 {
					err := body.Take(t.Context(), mib)
					if free, _ := b.Free(Work); err != nil || free < 0 {
						t.Errorf("%d bytes are free: %v", free, err)
						return
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		if all.Wait(); len(b.Usage()) > 0 {
			t.Errorf("left: %v", b.Usage())
		}
	})
}

func TestCompilerWaitsForAnotherUntilItsContextEnds(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		b.Open(Use{For: Compilers}).Add(100 * mib)
		ctx, cancel := context.WithTimeout(t.Context(), 2*compilerWait)
		defer cancel()
		if err := b.Open(Use{For: Compilers}).Take(ctx, 100*mib); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

// The next compiler gets the memory of one that ends, before the node can load the result.
func TestLoadingOutlastsACompiler(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		compiler := b.Open(Use{For: Compilers})
		compiler.Add(100 * mib)
		time.AfterFunc(2*longestWait, compiler.Close)
		if err := b.Open(Use{For: Code}).Take(t.Context(), 80*mib); err != nil {
			t.Error(err)
		}
	})
}

func TestTinyLimitAppliesOnlyToApps(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		b.SetLimit(64*mib, 512*mib)
		guest := b.Open(Use{App: "a"})
		if !b.Open(Use{For: Compilers}).Try(300*mib) || !guest.Try(50*mib) || guest.Try(20*mib) {
			t.Errorf("charged: %v", b.Usage())
		}
	})
}

func TestHeapGetsWhatOthersLeaveOrWhatItNeeds(t *testing.T) {
	withBudget(t, func(t *testing.T, b *Budget) {
		t.Helper()
		b.Open(Use{For: Node, Heap: true}).Add(10 * mib)
		b.Open(Use{For: Work, Heap: true}).Add(20 * mib)
		guest := b.Open(Use{})
		for mapped, want := range map[int64]int64{50 * mib: 110 * mib, 150 * mib: 30 * mib} {
			if guest.Set(mapped); b.ForHeap(10*mib) != want {
				t.Errorf("beside %d bytes, the heap gets %d", mapped, b.ForHeap(10*mib))
			}
		}
		if low, high := b.HeapRange(); low != 0 || high != 20*mib {
			t.Errorf("the charges were between %d and %d", low, high)
		}
	})
}
