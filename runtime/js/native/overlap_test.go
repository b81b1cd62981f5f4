package native

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

type unscheduled struct{ Guest }

func (unscheduled) Block(wait func()) { wait() }

// roundsOf makes requests that take a second each, and returns the second in which each began.
func roundsOf(t *testing.T, r *Run, requests []Request) []int {
	t.Helper()
	rounds, began := make([]int, len(requests)), time.Now()
	var results []any
	for n, q := range requests {
		q.Do = func(context.Context, int) (any, error) {
			rounds[n] = int(time.Since(began).Seconds())
			time.Sleep(time.Second)
			return "done", nil
		}
		result, _ := (&Call{Run: r}).Overlap(q)
		results = append(results, result)
	}
	for _, result := range results {
		if ticket, ok := result.(int); ok {
			result, _ = Redeem(&Call{Run: r, Args: []any{float64(ticket)}})
		}
		if result != "done" {
			t.Errorf("a result is %v", result)
		}
	}
	return rounds
}

func TestRequestsOverlapUnlessTheirOrderMatters(t *testing.T) {
	read := func(s Store, key string) Request { return Request{Store: s, Key: key} }
	write := func(s Store, key string) Request { return Request{Store: s, Key: key, Writes: true} }
	for name, tc := range map[string]struct {
		requests []Request
		rounds   []int
	}{
		"reads":      {[]Request{read(Keys, "a"), read(Keys, "a"), read(Blobs, ""), read(Rows, "")}, []int{0, 0, 0, 0}},
		"one key":    {[]Request{write(Keys, "a"), read(Keys, "a"), write(Keys, "a"), write(Keys, "b")}, []int{0, 1, 2, 0}},
		"a list":     {[]Request{write(Blobs, "a"), read(Blobs, ""), write(Blobs, "b")}, []int{0, 1, 2}},
		"two stores": {[]Request{write(Blobs, "a"), write(Rows, ""), read(Keys, "a")}, []int{0, 1, 0}},
		"a job":      {[]Request{read(Keys, "a"), write(Jobs, ""), read(Rows, "")}, []int{0, 1, 2}},
		"many":       {make([]Request, mostOverlapping+2), append(make([]int, mostOverlapping), 1, 1)},
		"large":      {[]Request{{Size: mostCopied}, {Size: 1}, {Size: 1}, {Size: mostCopied + 1}, {}}, []int{0, 1, 1, 2, 3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := ram.New(1 << 30)
			r := &Run{Guest: unscheduled{}, Ctx: t.Context(), Streaks: new(Streaks), MemoryLimit: 1 << 20}
			r.Buffers = node.Open(ram.Use{App: "a", For: ram.Work})
			if got := roundsOf(t, r, tc.requests); !slices.Equal(got, tc.rounds) || len(node.Usage()) > 0 {
				t.Errorf("%s: got the rounds %v, want %v; %v stays charged", name, got, tc.rounds, node.Usage())
			}
		})
	}
}

func TestQuickRequestsRunAtOnceUntilOneIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Call{Run: &Run{Guest: unscheduled{}, Ctx: t.Context(), Streaks: new(Streaks), MemoryLimit: 1 << 20}}
		for range quickStreak {
			if _, err := c.Overlap(Request{Do: func(context.Context, int) (any, error) { return "quick", nil }}); err != nil {
				t.Fatal(err)
			}
			c.RunGathered()
		}
		if got := roundsOf(t, c.Run, make([]Request, 3)); !slices.Equal(got, []int{0, 1, 1}) {
			t.Errorf("got the rounds %v", got)
		}
	})
}
