package share

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestGreedyAppsLeavePlacesToTheNext(t *testing.T) {
	for limits, want := range map[Limits][]int{
		WithSpare(768):       {768, 192, 96, 48},
		{Size: 4}:            {4, 0},
		{Size: 1, Spare: 1}:  {1, 1, 0},
		{Size: 5, PerApp: 2}: {2, 2, 1},
	} {
		p, got := NewPool(limits), make([]int, len(want))
		for app := range got {
			for p.TryTake(strconv.Itoa(app), 1) {
				got[app]++
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: the apps got %v, want %v", limits, got, want)
		}
	}
}

func TestFreePlaceGoesToTheAppThatHoldsFewest(t *testing.T) {
	for kept, want := range []string{"abcabaa", "bcbaaaa"} {
		synctest.Test(t, func(t *testing.T) {
			p, order := NewPool(Limits{Size: kept + 1}), ""
			p.TryTake("a", kept+1)
			for _, app := range "aaaabbc" {
				go func() {
					p.Take(t.Context(), string(app), 1)
					order += string(app)
					p.Give(string(app), 1)
				}()
				synctest.Wait()
			}
			p.Give("a", 1)
			if synctest.Wait(); order != want {
				t.Errorf("while a keeps %d places, the order is %s, want %s", kept, order, want)
			}
		})
	}
}

func TestSmallCallsWaitForALargeOneUntilItGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(Limits{Size: 4})
		p.TryTake("small", 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go p.Take(ctx, "large", 3)
		synctest.Wait()
		if p.Take(t.Context(), "small", 1); ctx.Err() == nil {
			t.Error("the small call went first")
		}
	})
}

func TestCanceledCallsLeaveNothingBehind(t *testing.T) {
	ps := Pools{Limits: WithSpare(2)}
	var work sync.WaitGroup
	for n := range 24 {
		work.Go(func() {
			key, app := strconv.Itoa(n%2), strconv.Itoa(n%3)
			for range 200 {
				ctx, cancel := context.WithCancel(t.Context())
				go cancel()
				if !ps.Take(ctx, key, app) && !ps.TryTake(key, app) {
					continue
				}
				if held := ps.use(key, 0).Held(); held > ps.Total() {
					t.Errorf("%d places are taken", held)
				}
				<-ctx.Done()
				ps.Give(key, app)
			}
		})
	}
	if work.Wait(); len(ps.byKey)+len(ps.unused.users)+ps.unused.Held() != 0 {
		t.Errorf("left: %v, %v", ps.byKey, ps.unused.users)
	}
}
