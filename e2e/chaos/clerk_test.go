package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// memoryShelf carries out every request, but doesn't answer those through the first node.
type memoryShelf struct{ has, had map[string]string }

var errNoAnswer = errors.New("no answer")

func (s memoryShelf) Put(_ context.Context, via int, item Item) error {
	s.has[item.Name], s.had[item.Name] = item.Value, item.Value
	return []error{errNoAnswer, nil}[via]
}

func (s memoryShelf) Remove(_ context.Context, via int, item Item) error {
	delete(s.has, item.Name)
	return []error{errNoAnswer, nil}[via]
}

func (s memoryShelf) Read(context.Context, int, []Item) (map[string]string, error) { return s.has, nil }

func TestClerkFindsLostRevivedAndChangedItems(t *testing.T) {
	for want, harm := range map[string]func(s memoryShelf, name string){
		"":          func(memoryShelf, string) {},
		LostItem:    func(s memoryShelf, name string) { delete(s.has, name) },
		RevivedItem: func(s memoryShelf, name string) { s.has[name] = s.had[name] },
		WrongItem:   func(s memoryShelf, name string) { s.has[name] = "other" },
	} {
		synctest.Test(t, func(t *testing.T) {
			shelf, random := memoryShelf{map[string]string{}, map[string]string{}}, rand.New(rand.NewPCG(1, 1))
			c := &Clerk{Name: "item", Shelf: shelf, Nodes: 2, Keep: 10, Pause: time.Second, ReadsAlways: true}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c.Work(ctx, random)
			for name := range shelf.had {
				harm(shelf, name)
			}
			found := c.Audit(t.Context(), 1, time.Second, random)
			if (len(found) == 0) != (want == "") || slices.ContainsFunc(found, func(v Violation) bool { return v.Problem != want }) {
				t.Errorf("found %v, want %q", found, want)
			}
		})
	}
}
