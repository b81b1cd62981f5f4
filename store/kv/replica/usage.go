package replica

import (
	"context"
	"maps"
	"strconv"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// usage counts the bytes of stored keys, as defined by [capability.KeySize]. The state machine
// updates it. The leader checks it before a write enters the log, and also counts writes in flight,
// so that concurrent writes can't exceed the quota together.
type usage struct {
	mu sync.Mutex // guards what follows

	total   int64
	used    map[scope]int64
	volumes int64            // the part of used that is in the buckets of volumes
	claims  map[CallID]claim // writes in flight; they are included in used

	weights map[scope]Weight // of the buckets of blobs; used includes what they count
	stamp   uint64           // see [Group.BlobStamp]
}

// scope is a bucket of a provider, or all of them if bucket is empty.
type scope struct{ provider, bucket string }

// claim is how much a write in flight adds to a bucket.
type claim struct {
	at   scope
	more int64
}

func newUsage() *usage {
	return &usage{used: map[scope]int64{}, claims: map[CallID]claim{}, weights: map[scope]Weight{}}
}

func (u *usage) addLocked(at scope, more int64) {
	for _, s := range []scope{at, {provider: at.provider}} {
		if u.used[s] += more; u.used[s] == 0 {
			delete(u.used, s)
		}
	}
	if at.provider == volumeProvider && capability.IsVolume(capability.TypeBlob, at.bucket) {
		u.volumes += more
	}
}

// volumeProvider has the names of the blobs of volumes.
const volumeProvider = capability.BlobNames + capability.TypeBlob

// ofProviderLocked returns what counts against the provider's quota for a write to a bucket.
// Volumes take nothing from other buckets. They count for a guest that gives its bucket the name of
// a volume.
func (u *usage) ofProviderLocked(at scope) int64 {
	used := u.used[scope{provider: at.provider}]
	if at.provider == volumeProvider && !capability.IsVolume(capability.TypeBlob, at.bucket) {
		used -= u.volumes
	}
	return used
}

// applied records that a write has changed the size of a bucket.
func (u *usage) applied(id CallID, at scope, grown int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.settleLocked(id)
	u.total += grown
	u.addLocked(at, grown)
}

// all returns the size of all keys.
func (u *usage) all() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.total
}

// claim counts a write that is about to enter the log, or returns an error if the quota doesn't
// allow it. The caller must call settle when the write has ended.
func (u *usage) claim(id CallID, at scope, more int64, quota capability.Quota) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.settleLocked(id) // a repetition may overlap with the first attempt
	if err := quota.Check(at.provider, at.bucket, u.ofProviderLocked(at), u.used[at], more); err != nil {
		return err
	}
	more = max(more, 0) // bytes are free only after the write
	u.claims[id] = claim{at, more}
	u.addLocked(at, more)
	return nil
}

// settle removes the claim of a write that has ended, if there still is one.
func (u *usage) settle(id CallID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.settleLocked(id)
}

func (u *usage) settleLocked(id CallID) {
	if c, ok := u.claims[id]; ok {
		delete(u.claims, id)
		u.addLocked(c.at, -c.more)
	}
}

// growth returns how many bytes a write adds to the stored keys, given the current ones.
func (f *fsm) growth(c *command) (more int64, err error) {
	err = f.view(func(w *working) error {
		s, err := w.get(path(c.Provider, c.Bucket, c.Key))
		if err != nil {
			return err
		}
		if !s.live(f.now()) { // a sweep may free its room at any moment, which must count only once
			s = slot{}
		}
		size := len(c.Value)
		if c.Op == opIncrement {
			text := []byte("0")
			if s.stored {
				text = s.Value
			}
			sum, err := decimal.Add(text, c.By)
			if err != nil {
				return nil //nolint:nilerr // the write will be rejected for that reason
			}
			size = len(strconv.FormatInt(sum, 10))
		}
		more = capability.KeySize(c.Key, size) - s.size(c.Key)
		more += weightOf(c.Provider, c.Value).Counted - weightOf(c.Provider, s.Value).Counted
		return nil
	})
	return more, err
}

// size returns how many bytes the key in a slot counts, expired or not.
func (s slot) size(key string) int64 {
	if !s.stored {
		return 0
	}
	return capability.KeySize(key, len(s.Value))
}

// Buckets calls each for the buckets that have keys, with what they count against their quotas.
func (g *Group) Buckets(ctx context.Context, each func(provider, bucket string, used int64)) error {
	return g.Store("", capability.Quota{}).read(ctx, "b", "k", func(w *working, _ int64) error {
		w.usage.mu.Lock()
		all := maps.Clone(w.usage.used)
		w.usage.mu.Unlock()
		for at, used := range all {
			if at.bucket != "" {
				each(at.provider, at.bucket, used)
			}
		}
		return nil
	})
}

// HasOnly reports whether this node has a copy, and all keys in it belong to one provider.
func (g *Group) HasOnly(provider string) bool {
	s := g.Current()
	if s == nil {
		return false
	}
	u := s.State.usage()
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.total <= u.used[scope{provider: provider}]
}
