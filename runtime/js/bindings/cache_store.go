package bindings

import (
	"container/list"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// Limits of the cache in bytes.
const (
	cacheOfNode     = 64 << 20
	cacheOfApp      = 32 << 20
	maxCached       = 8 << 20 // of one body
	maxCachedHead   = 64 << 10
	cachedEntryCost = 512 // about what the store needs for an entry
)

// cache is the cache of the node. Its guests are fresh, and its apps come and go, so it belongs to
// the process.
var cache = newCacheStore(cacheOfNode, cacheOfApp)

// ChargeCache charges the cache to a budget, and lets it shrink until remove is called.
func ChargeCache(budget *ram.Budget) (remove func()) {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.budget = budget
	return budget.OnShortage(func(bytes int64) {
		cache.mu.Lock()
		defer cache.mu.Unlock()
		cache.trimLocked(max(cache.size-int(bytes), 0))
	})
}

// cacheKey identifies a response.
type cacheKey struct {
	owner      cacheOwner
	cache, url string
}

func (k cacheKey) size() int { return len(k.cache) + len(k.url) }

// cacheOwner is an app, or an instance outside of apps.
type cacheOwner struct{ app, instance string }

// cached is a stored response. It never changes.
type cached struct {
	key     cacheKey
	status  int
	header  header
	visitor [sha256.Size]byte // see [visitorOf]
	body    []byte
	born    time.Time // when its age was 0
	expires time.Time
}

func (e *cached) size() int {
	return cachedEntryCost + e.key.size() + e.header.size() + cap(e.body)
}

// cacheStore holds responses in memory. If it is full, the owner that has the most loses the
// response that it has used least recently. So one app can't push out the share of another.
type cacheStore struct {
	most, mostOfOwner int

	mu      sync.Mutex // guards the fields below
	size    int
	budget  *ram.Budget // may be nil
	entries map[cacheKey]*list.Element
	shares  map[cacheOwner]*cacheShare
}

// cacheShare has the responses of an owner, the last used one first.
type cacheShare struct {
	list.List

	size   int
	charge *ram.Account
}

func newCacheStore(most, mostOfOwner int) *cacheStore {
	return &cacheStore{
		most: most, mostOfOwner: mostOfOwner, entries: map[cacheKey]*list.Element{}, shares: map[cacheOwner]*cacheShare{},
	}
}

func entryIn(element *list.Element) *cached { return element.Value.(*cached) } //nolint:forcetypeassert // see put

// get returns a fresh response, or nil.
func (s *cacheStore) get(key cacheKey, now time.Time) *cached {
	s.mu.Lock()
	defer s.mu.Unlock()
	element := s.entries[key]
	if element == nil || !now.Before(entryIn(element).expires) {
		s.removeLocked(key)
		return nil
	}
	s.shares[key.owner].MoveToFront(element)
	return entryIn(element)
}

func (s *cacheStore) put(e *cached) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(e.key)
	share := s.shares[e.key.owner]
	if share == nil {
		share = &cacheShare{charge: s.budget.Open(ram.Use{App: e.key.owner.app, For: ram.Caches, Heap: true})}
		s.shares[e.key.owner] = share
	}
	s.entries[e.key] = share.PushFront(e)
	share.size += e.size()
	s.size += e.size()
	share.charge.Add(int64(e.size()))
	for share.size > s.mostOfOwner {
		s.removeLocked(entryIn(share.Back()).key)
	}
	s.trimLocked(s.most)
}

func (s *cacheStore) trimLocked(most int) {
	for s.size > most {
		largest := new(cacheShare)
		for _, other := range s.shares {
			if other.size > largest.size {
				largest = other
			}
		}
		s.removeLocked(entryIn(largest.Back()).key)
	}
}

// remove reports whether there was a fresh response.
func (s *cacheStore) remove(key cacheKey, now time.Time) bool {
	if key.size() > maxCachedHead { // all apps would wait for its hash
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.removeLocked(key)
	return e != nil && now.Before(e.expires)
}

func (s *cacheStore) removeLocked(key cacheKey) *cached {
	element := s.entries[key]
	if element == nil {
		return nil
	}
	e, share := entryIn(element), s.shares[key.owner]
	delete(s.entries, key)
	share.Remove(element)
	s.size -= e.size()
	share.charge.Give(int64(e.size()))
	if share.size -= e.size(); share.Len() == 0 {
		delete(s.shares, key.owner)
	}
	return e
}
