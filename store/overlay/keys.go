package overlay

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// maxKeys limits the keys that a trial writes, in bytes as [capability.KeySize] counts them.
const maxKeys = 64 << 20

// keyReader is the part of [capability.KV] that changes nothing.
type keyReader interface {
	Get(ctx context.Context, bucket, key string) (capability.Entry, error)
	Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error)
	List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error)
}

// keyChanges holds the trial's keys. A deleted one has the revision 0.
type keyChanges struct {
	changes[capability.Entry]

	// The lock of the changes guards these fields.
	revision uint64 // the highest one that a write has made or replaced
	size     int64
}

// current returns an entry, or the zero value if it has expired.
func current(e capability.Entry) capability.Entry {
	if !e.Expires.IsZero() && !time.Now().Before(e.Expires) {
		return capability.Entry{}
	}
	return e
}

// keys is a provider of type kv.
type keys struct {
	overlay    *Overlay
	providerID string
	below      keyReader
}

// Get implements [capability.KV].
func (k keys) Get(ctx context.Context, bucket, key string) (capability.Entry, error) {
	e, own := k.overlay.keys.get(name{k.providerID, bucket, key})
	if !own {
		e, err := k.below.Get(ctx, bucket, key)
		return e, k.overlay.readError(ctx, err)
	}
	if e = current(e); e.Revision == 0 {
		return e, capability.NoKey(bucket, key)
	}
	return e, nil
}

// Exists implements [capability.KV].
func (k keys) Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error) {
	if e, own := k.overlay.keys.get(name{k.providerID, bucket, key}); own {
		revision = current(e).Revision
		return revision, revision != 0, nil
	}
	revision, ok, err = k.below.Exists(ctx, bucket, key)
	return revision, ok, k.overlay.readError(ctx, err)
}

// write replaces a key by the result of next, or deletes it if that is nil. It returns the new
// revision.
func (k keys) write(
	ctx context.Context, bucket, key string, ifRevision *uint64, next func(old capability.Entry) (*capability.Entry, error),
) (revision uint64, err error) {
	o, all := k.overlay, &k.overlay.keys
	below := func() (capability.Entry, error) {
		e, err := k.below.Get(ctx, bucket, key)
		if isNotFound(err) {
			return capability.Entry{}, nil
		}
		return e, o.readError(ctx, err)
	}
	err = all.update(name{k.providerID, bucket, key}, below, func(old capability.Entry, own bool) (e capability.Entry, _ error) {
		var freed int64
		if own {
			freed, old = capability.KeySize(key, len(old.Value)), current(old)
		}
		if ifRevision != nil && *ifRevision != old.Revision {
			return e, capability.WrongRevision(old.Revision)
		}
		written, err := next(old)
		if err != nil {
			return e, err
		}
		all.revision = max(all.revision, old.Revision) + 1
		if written != nil {
			e, revision = *written, all.revision
			e.Revision = revision
		}
		return e, k.growLocked(capability.KeySize(key, len(e.Value)) - freed)
	})
	if err != nil {
		return 0, err
	}
	return revision, nil
}

func (k keys) growLocked(bytes int64) error {
	o := k.overlay
	if o.keys.size+bytes > maxKeys {
		return o.fault(fmt.Errorf("%w: it can write only %d MiB of keys", ErrNoRoom, maxKeys>>20))
	}
	if err := o.charge(bytes); err != nil {
		return err
	}
	o.keys.size += bytes
	return nil
}

// Set implements [capability.KV].
func (k keys) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	return k.write(ctx, bucket, key, o.IfRevision, func(capability.Entry) (*capability.Entry, error) {
		e := &capability.Entry{Value: bytes.Clone(value)}
		if o.TTL > 0 {
			e.Expires = time.Now().Add(o.TTL)
		}
		return e, nil
	})
}

// Delete implements [capability.KV].
func (k keys) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	_, err = k.write(ctx, bucket, key, ifRevision, func(old capability.Entry) (*capability.Entry, error) {
		existed = old.Revision != 0
		return nil, nil
	})
	return existed && err == nil, err
}

// Increment implements [capability.KV].
func (k keys) Increment(ctx context.Context, bucket, key string, by int64) (sum int64, err error) {
	_, err = k.write(ctx, bucket, key, nil, func(e capability.Entry) (_ *capability.Entry, err error) {
		if e.Revision == 0 {
			e.Value = []byte("0")
		}
		if sum, err = decimal.Add(e.Value, by); err != nil {
			return nil, capability.Errorf(capability.InvalidRequest, "%w", err)
		}
		e.Value = strconv.AppendInt(nil, sum, 10)
		return &e, nil
	})
	return sum, err
}

// List implements [capability.KV].
func (k keys) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
	all, more, err := list(&k.overlay.keys.changes, listing[capability.Entry, string]{
		after: name{k.providerID, bucket, after}, prefix: prefix, limit: limit,
		below:  func(after string) ([]string, bool, error) { return k.below.List(ctx, bucket, prefix, after, limit) },
		keyOf:  func(key string) string { return key },
		itemOf: func(key string, e capability.Entry) (string, bool) { return key, current(e).Revision != 0 },
	})
	return all, more, k.overlay.readError(ctx, err)
}
