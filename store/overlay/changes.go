package overlay

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/btree"
)

// name identifies a key or a blob.
type name struct{ providerID, bucket, key string }

// changes holds what the trial has written or deleted. An entry hides the real one for good. The
// zero value is empty.
type changes[T any] struct {
	mu   sync.Mutex // guards tree
	tree *btree.BTreeG[change[T]]
}

type change[T any] struct {
	name

	value T
}

func (c *changes[T]) treeLocked() *btree.BTreeG[change[T]] {
	if c.tree == nil {
		c.tree = btree.NewBTreeG(func(a, b change[T]) bool {
			return slices.Compare([]string{a.providerID, a.bucket, a.key}, []string{b.providerID, b.bucket, b.key}) < 0
		})
	}
	return c.tree
}

func (c *changes[T]) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tree = nil
}

// get returns the trial's own entry, and reports whether there is one.
func (c *changes[T]) get(n name) (T, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, ok := c.treeLocked().Get(change[T]{name: n})
	return own.value, ok
}

// update atomically replaces an entry by the result of next, unless that returns an error. If the
// trial has no entry, next gets the result of below, and own is false.
func (c *changes[T]) update(n name, below func() (T, error), next func(old T, own bool) (T, error)) (err error) {
	old, own := c.get(n)
	if !own {
		if old, err = below(); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if now, ok := c.treeLocked().Get(change[T]{name: n}); ok {
		old, own = now.value, true
	}
	value, err := next(old, own)
	if err == nil {
		c.tree.Set(change[T]{n, value})
	}
	return err
}

// listing describes a call of List, which returns items for entries of the type T.
type listing[T, Item any] struct {
	after  name
	prefix string
	limit  int
	// below returns a page of the real provider.
	below func(after string) (page []Item, more bool, err error)
	keyOf func(Item) string
	// itemOf returns false for an entry that was deleted.
	itemOf func(key string, entry T) (Item, bool)
}

// list merges the real provider's pages with the changes.
func list[T, Item any](c *changes[T], l listing[T, Item]) (all []Item, more bool, err error) {
	for more = true; more && len(all) <= l.limit; {
		var page []Item
		if page, more, err = l.below(l.after.key); err != nil {
			return nil, false, err
		}
		last := ""
		if more = more && len(page) > 0; more {
			last = l.keyOf(page[len(page)-1])
		}
		all = append(all, l.merge(c, page, last)...)
		l.after.key = last
	}
	return all[:min(len(all), l.limit)], len(all) > l.limit, nil
}

// merge applies the changes to a page. Those after the key last belong to the next page, unless
// last is empty. A result that is longer than the limit is right only up to one item beyond that.
func (l listing[T, Item]) merge(c *changes[T], page []Item, last string) (merged []Item) {
	items := map[string]Item{}
	for _, item := range page {
		items[l.keyOf(item)] = item
	}
	first, added := change[T]{name: l.after}, 0
	first.key = max(l.prefix, l.after.key+"\x00")
	c.mu.Lock()
	c.treeLocked().Ascend(first, func(own change[T]) bool {
		if own.providerID != first.providerID || own.bucket != first.bucket || !strings.HasPrefix(own.key, l.prefix) ||
			last != "" && own.key > last {
			return false
		}
		delete(items, own.key)
		if item, exists := l.itemOf(own.key, own.value); exists {
			items[own.key] = item
			added++
		}
		return added <= l.limit
	})
	c.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(items)) {
		merged = append(merged, items[key])
	}
	return merged
}
