package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Problems with the items on a [Shelf].
const (
	LostItem    = "an acknowledged item is lost"
	RevivedItem = "a removed item is back"
	WrongItem   = "an item has a value that nobody wrote"
	ShelfClosed = "items can't be used after the faults"
)

const (
	// clerkPatience is how long a clerk waits for an answer during faults.
	clerkPatience = 2 * time.Second
	// removedKept is how many removed items a clerk keeps checking by default.
	removedKept = 300
	// glance is how many of its newest items a clerk reads during faults.
	glance = 4
)

// Shelf is a kind of data that the cluster stores, such as keys or secrets. Each method makes one
// attempt through the node with the number via.
type Shelf interface {
	Put(ctx context.Context, via int, item Item) error
	// Remove succeeds if the item doesn't exist.
	Remove(ctx context.Context, via int, item Item) error
	// Read returns the values of those items that exist, by name.
	Read(ctx context.Context, via int, items []Item) (map[string]string, error)
}

// Item is written once, and may be removed later.
type Item struct {
	Name, Value string

	put, removed time.Time // when the cluster acknowledged that, or zero
	removing     bool      // a removal was requested
}

// Clerk puts items on a shelf, removes the oldest ones, and remembers what it was told. It sends
// one request at a time. Its methods must not be called concurrently.
type Clerk struct {
	// Name begins the names of its items.
	Name  string
	Shelf Shelf
	// How many nodes the cluster has.
	Nodes int
	// How many items it keeps on the shelf.
	Keep int
	// How many removed items it keeps checking. Default removedKept.
	Remember int
	// The longest pause between two requests.
	Pause time.Duration
	// Whether reads must be up to date during faults too.
	ReadsAlways bool

	count        int
	kept, former []Item // oldest first
	acknowledged int
	found        []Violation
}

// Work sends requests through random nodes until ctx ends, and waits for the last one.
func (c *Clerk) Work(ctx context.Context, random *rand.Rand) {
	for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(c.Pause))))) == nil {
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), clerkPatience)
		switch via := random.IntN(c.Nodes); {
		case c.ReadsAlways && random.IntN(3) == 0:
			_ = c.check(call, via, slices.Concat(last(c.kept, glance), last(c.former, glance))) // the node may be down
		case len(c.kept) > c.Keep:
			_ = c.remove(call, via) // it is repeated
		default:
			_ = c.put(call, via, random) // the item may exist or not
		}
		cancel()
	}
}

func (c *Clerk) put(ctx context.Context, via int, random *rand.Rand) error {
	c.count++
	item := Item{Name: fmt.Sprintf("%s-%d", c.Name, c.count), Value: fmt.Sprintf("%016x", random.Uint64())}
	err := c.Shelf.Put(ctx, via, item)
	if err == nil {
		item.put = time.Now()
		c.acknowledged++
	}
	c.kept = append(c.kept, item)
	return err
}

func (c *Clerk) remove(ctx context.Context, via int) error {
	item := &c.kept[0]
	item.removing = true
	if err := c.Shelf.Remove(ctx, via, *item); err != nil {
		return err
	}
	item.removed = time.Now()
	c.acknowledged++
	c.former, c.kept = last(append(c.former, *item), cmp.Or(c.Remember, removedKept)), c.kept[1:]
	return nil
}

// Audit returns the violations since the last call. The faults must have ended. Within the given
// time, all items must be readable through each node, and a write must succeed.
func (c *Clerk) Audit(ctx context.Context, round int, within time.Duration, random *rand.Rand) []Violation {
	patiently := func(do func(context.Context) error) error {
		return poll(ctx, within, func() error {
			call, cancel := context.WithTimeout(ctx, 4*answerWithin)
			defer cancel()
			return do(call)
		})
	}
	var err error
	for via := 0; via < c.Nodes && err == nil && len(c.found) == 0; via++ {
		err = patiently(func(ctx context.Context) error { return c.check(ctx, via, slices.Concat(c.former, c.kept)) })
	}
	if err == nil {
		err = patiently(func(ctx context.Context) error { return c.put(ctx, round%c.Nodes, random) })
	}
	found := c.found
	if c.found = nil; err != nil {
		found = append(found, Violation{Problem: ShelfClosed, Details: fmt.Sprintf("%s: %v", c.Name, err)})
	}
	for n := range found {
		found[n].Round = round
	}
	return found
}

// check reads items, and records the violations. It returns an error if it can't read them.
func (c *Clerk) check(ctx context.Context, via int, items []Item) error {
	values, err := c.Shelf.Read(ctx, via, items)
	if err != nil {
		return fmt.Errorf("read through n%d: %w", via+1, err)
	}
	const clock = "15:04:05.000"
	for _, item := range items {
		value, exists := values[item.Name]
		if problem := item.problem(value, exists); problem != "" {
			c.found = append(c.found, Violation{Problem: problem, Instance: item.Name, Details: fmt.Sprintf(
				"%s was set to %s at %s, and removed at %s; at %s, n%d has %.40q", item.Name, item.Value,
				item.put.Format(clock), item.removed.Format(clock), time.Now().Format(clock), via+1, value)})
		}
	}
	return nil
}

// problem returns what is wrong with the result of a read, or "". A request without an answer may
// take effect at any time.
func (i Item) problem(value string, exists bool) string {
	switch {
	case exists && value != i.Value:
		return WrongItem
	case i.put.IsZero():
	case exists && !i.removed.IsZero():
		return RevivedItem
	case !exists && !i.removing:
		return LostItem
	}
	return ""
}

func last[E any](all []E, most int) []E { return all[max(0, len(all)-most):] }
