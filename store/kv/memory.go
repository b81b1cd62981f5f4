package kv

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// memory keeps keys in maps and forgets them when it is closed.
type memory struct {
	providerID string
	quota      capability.Quota

	mu      sync.RWMutex // guards what follows
	buckets map[string]*memoryBucket
	soon    *btree.BTreeG[deadline] // expiry times, the next first
	last    uint64                  // the newest revision
	used    int64                   // bytes of all buckets, as counted by capability.KeySize
}

type memoryBucket struct {
	used    int64
	entries map[string]memoryEntry
	order   btree.Set[string]
}

type memoryEntry struct {
	value    []byte
	revision uint64
	expires  time.Time // zero for never
}

func (e memoryEntry) expired(now time.Time) bool {
	return !e.expires.IsZero() && !now.Before(e.expires)
}

type deadline struct {
	at          time.Time
	bucket, key string
}

func sooner(a, b deadline) bool {
	if !a.at.Equal(b.at) {
		return a.at.Before(b.at)
	}
	if a.bucket != b.bucket {
		return a.bucket < b.bucket
	}
	return a.key < b.key
}

const (
	// The most expired keys that a write removes, in addition to its own: usually, and if there is
	// no space.
	memorySweep     = 16
	memorySweepFull = 10_000
)

func newMemory(providerID string, quota capability.Quota) *memory {
	return &memory{
		providerID: providerID, quota: quota, buckets: map[string]*memoryBucket{}, soon: btree.NewBTreeG(sooner),
	}
}

// Check implements [Engine]. It always succeeds.
func (*memory) Check(context.Context) error { return nil }

// Close removes all keys.
func (m *memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.buckets, m.used = map[string]*memoryBucket{}, 0
	m.soon.Clear()
	return nil
}

func (m *memory) findLocked(bucket, key string) (memoryEntry, bool) {
	b := m.buckets[bucket]
	if b == nil {
		return memoryEntry{}, false
	}
	e, ok := b.entries[key]
	if !ok || e.expired(time.Now()) {
		return memoryEntry{}, false
	}
	return e, true
}

// Get implements [capability.KV].
func (m *memory) Get(_ context.Context, bucket, key string) (capability.Entry, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.findLocked(bucket, key)
	if !ok {
		return capability.Entry{}, capability.NoKey(bucket, key)
	}
	return capability.Entry{Value: e.value, Revision: e.revision, Expires: e.expires}, nil
}

// Exists implements [capability.KV].
func (m *memory) Exists(_ context.Context, bucket, key string) (uint64, bool, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.findLocked(bucket, key)
	return e.revision, ok, nil
}

// Set implements [capability.KV].
func (m *memory) Set(_ context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweepLocked(memorySweep)
	old, _ := m.findLocked(bucket, key)
	if o.IfRevision != nil && *o.IfRevision != old.revision {
		return 0, capability.WrongRevision(old.revision)
	}
	e := memoryEntry{value: bytes.Clone(value)}
	if o.TTL > 0 {
		e.expires = time.Now().Add(o.TTL)
	}
	return m.putLocked(bucket, key, e)
}

// putLocked writes an entry and returns its revision.
func (m *memory) putLocked(bucket, key string, e memoryEntry) (uint64, error) {
	size := capability.KeySize(key, len(e.value))
	if m.checkLocked(bucket, key, size) != nil {
		m.sweepLocked(memorySweepFull)
		if err := m.checkLocked(bucket, key, size); err != nil {
			return 0, err
		}
	}
	m.dropLocked(bucket, key)
	b := m.buckets[bucket]
	if b == nil {
		b = &memoryBucket{entries: map[string]memoryEntry{}}
		m.buckets[bucket] = b
	}
	m.last++
	e.revision = m.last
	b.entries[key] = e
	b.order.Insert(key)
	if !e.expires.IsZero() {
		m.soon.Set(deadline{e.expires, bucket, key})
	}
	b.used += size
	m.used += size
	return e.revision, nil
}

// checkLocked returns an error if the quota doesn't allow a key of this size.
func (m *memory) checkLocked(bucket, key string, size int64) error {
	var used int64
	if b := m.buckets[bucket]; b != nil {
		used = b.used
		if old, ok := b.entries[key]; ok {
			size -= capability.KeySize(key, len(old.value))
		}
	}
	return m.quota.Check(m.providerID, bucket, m.used, used, size)
}

// dropLocked removes an entry, expired or not.
func (m *memory) dropLocked(bucket, key string) {
	b := m.buckets[bucket]
	if b == nil {
		return
	}
	e, ok := b.entries[key]
	if !ok {
		return
	}
	delete(b.entries, key)
	b.order.Delete(key)
	if !e.expires.IsZero() {
		m.soon.Delete(deadline{e.expires, bucket, key})
	}
	if len(b.entries) == 0 {
		delete(m.buckets, bucket)
	}
	size := capability.KeySize(key, len(e.value))
	b.used -= size
	m.used -= size
}

// sweepLocked removes some expired keys. Each write removes more than it adds.
func (m *memory) sweepLocked(most int) {
	now := time.Now()
	for range most {
		next, ok := m.soon.Min()
		if !ok || now.Before(next.at) {
			return
		}
		m.dropLocked(next.bucket, next.key)
	}
}

// Delete implements [capability.KV].
func (m *memory) Delete(_ context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweepLocked(memorySweep)
	old, ok := m.findLocked(bucket, key)
	if ifRevision != nil && *ifRevision != old.revision {
		return false, capability.WrongRevision(old.revision)
	}
	m.dropLocked(bucket, key)
	return ok, nil
}

// Increment implements [capability.KV].
func (m *memory) Increment(_ context.Context, bucket, key string, by int64) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweepLocked(memorySweep)
	e, ok := m.findLocked(bucket, key)
	if !ok {
		e.value = []byte("0")
	}
	sum, err := decimal.Add(e.value, by)
	if err != nil {
		return 0, capability.Errorf(capability.InvalidRequest, "%w", err)
	}
	e.value = strconv.AppendInt(nil, sum, 10)
	_, err = m.putLocked(bucket, key, e)
	return sum, err
}

// List implements [capability.KV].
func (m *memory) List(_ context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	b := m.buckets[bucket]
	if b == nil {
		return nil, false, nil
	}
	now := time.Now()
	b.order.Ascend(from(prefix, after), func(key string) bool {
		switch {
		case !strings.HasPrefix(key, prefix):
			return false
		case !b.entries[key].expired(now):
			keys = append(keys, key)
		}
		return len(keys) <= limit
	})
	keys, more = cut(keys, limit)
	return keys, more, nil
}
