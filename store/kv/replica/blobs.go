package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// The names of blobs are ordinary keys, which replicas of all versions store. Their providers begin
// with [capability.BlobNames], and their values with a [Weight]. So quotas cover the contents, too.

// Weight describes the contents for which the name of a blob stands, or all names of a bucket.
type Weight struct {
	Blobs, Bytes int64 // that exist
	Counted      int64 // bytes that count against quotas
}

// Append appends the encoded weight.
func (w Weight) Append(to []byte) []byte {
	for _, n := range [...]int64{w.Blobs, w.Bytes, w.Counted} {
		to = binary.AppendUvarint(to, uint64(n))
	}
	return to
}

// CutWeight returns the weight that a value begins with, and the rest. ok is false if it has none.
func CutWeight(value []byte) (w Weight, rest []byte, ok bool) {
	r := fields{rest: value}
	w = Weight{int64(r.uvarint(1)), int64(r.uvarint(capability.MaxBlob)), int64(r.uvarint(math.MaxUint32 << 8))}
	if r.damaged {
		return Weight{}, nil, false
	}
	return w, r.rest, true
}

func namesBlobs(provider string) bool { return strings.HasPrefix(provider, capability.BlobNames) }

func weightOf(provider string, value []byte) (w Weight) {
	if namesBlobs(provider) {
		w, _, _ = CutWeight(value)
	}
	return w
}

// reweigh records that a key has changed. before is nil for a new key, and now for a deleted one.
func (u *usage) reweigh(at scope, before []byte, now *record) {
	if !namesBlobs(at.provider) && at.provider != capability.BlobCatalog {
		return
	}
	var plus Weight
	if now != nil {
		plus = weightOf(at.provider, now.Value)
	}
	minus := weightOf(at.provider, before)
	u.mu.Lock()
	defer u.mu.Unlock()
	w := u.weights[at]
	w = Weight{w.Blobs + plus.Blobs - minus.Blobs, w.Bytes + plus.Bytes - minus.Bytes, w.Counted + plus.Counted - minus.Counted}
	if u.weights[at] = w; w == (Weight{}) {
		delete(u.weights, at)
	}
	u.addLocked(at, plus.Counted-minus.Counted)
	u.stamp = rand.Uint64() | 1 //nolint:gosec // not a secret
}

// BlobStamp returns a number that changes whenever the name of a blob or the catalog of contents
// changes in this node's copy. It is 0 if the copy has had none since it was opened.
func (g *Group) BlobStamp() uint64 {
	s := g.Current()
	if s == nil {
		return 0
	}
	u := s.State.usage()
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.stamp
}

// BlobBuckets calls each for all buckets of blobs, with how much counts against their quota. It
// works only on the leader.
func (g *Group) BlobBuckets(ctx context.Context, each func(provider, bucket string, w Weight, used int64)) error {
	return g.Store("", capability.Quota{}).read(ctx, "b", "k", func(w *working, _ int64) error {
		w.usage.mu.Lock()
		weights, used := maps.Clone(w.usage.weights), maps.Clone(w.usage.used)
		w.usage.mu.Unlock()
		for at, weight := range weights {
			each(at.provider, at.bucket, weight, used[at])
		}
		return nil
	})
}

// Used returns how many bytes count against the quotas of the provider and of a bucket, in this
// node's copy.
func (s *Store) Used(bucket string) (ofProvider, ofBucket int64) {
	at := s.group.Current()
	if at == nil {
		return 0, 0
	}
	u := at.State.usage()
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.ofProviderLocked(scope{s.provider, bucket}), u.used[scope{s.provider, bucket}]
}

// Peek is like [View.Find] for this node's copy, which may be behind.
func (g *Group) Peek(k Key) (Key, error) {
	s := g.Current()
	if s == nil {
		return k, capability.Errorf(capability.Unavailable, "this node has no copy of the keys")
	}
	err := s.State.view(func(w *working) error {
		at, err := w.get(k.path())
		k.Revision, k.Value = at.Revision, at.Value
		return err
	})
	return k, g.readError(err)
}

// Scan is like [Store.List] with values, for keys that don't expire. It calls each until that
// returns false, and delays writes meanwhile. value is valid until each returns.
func (s *Store) Scan(ctx context.Context, bucket, prefix, after string, each func(key string, value []byte) bool) error {
	return s.read(ctx, bucket, wholeBucket, func(w *working, _ int64) (err error) {
		base := path(s.provider, bucket, "")
		within := path(s.provider, bucket, prefix)
		from := path(s.provider, bucket, max(prefix, after+"\x00"))
		w.mu.RLock()
		defer w.mu.RUnlock()
		var content []byte
		for _, b := range w.blocks[w.blockOf(from):] {
			if content, err = w.file.read(b, content); err != nil {
				return err
			}
			for e := range entriesOf(content) {
				if bytes.Compare(e.path, from) >= 0 && (!bytes.HasPrefix(e.path, within) || !each(string(e.path[len(base):]), e.Value)) {
					return nil
				}
			}
		}
		return nil
	})
}

// BlobNames calls each for the names of all blobs.
func (v *View) BlobNames(each func(Key) error) error {
	return v.Select(func(in history.Key) bool { return namesBlobs(in.Provider) }, each)
}
