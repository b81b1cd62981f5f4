package capability

import (
	"context"
)

// keys returns the store of a capability if the operations are allowed in the bucket. It replaces
// an empty bucket by the instance's own.
func (s *Session) keys(capabilityID string, does Key, bucket *string) (KV, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeKV)
	if err != nil {
		return nil, err
	}
	if *bucket == "" {
		*bucket = s.caller.Name
	} else if err := ValidateBucket(*bucket); err != nil {
		return nil, err
	}
	if err := right.Bucket(does, s.caller.Name, *bucket); err != nil {
		return nil, err
	}
	return Find[KV](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
}

// CheckBucket returns an error unless the instance has a grant for a bucket, with any operations.
func (s *Session) CheckBucket(ctx context.Context, capabilityID, bucket string) error {
	_, err := s.keys(capabilityID, 0, &bucket)
	if err == nil {
		return nil
	}
	ctx, began := s.beginLocal(ctx, TypeKV, "exists")
	return s.observed(ctx, TypeKV, "exists", capabilityID, began, err)
}

// Get returns the value of a key. For all operations, an empty bucket is the instance's own, which
// it shares with its replicas.
func (s *Session) Get(ctx context.Context, capabilityID, bucket, key string) (e Entry, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "get")
	if err != nil {
		return e, err
	}
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		e, err = kv.Get(ctx, bucket, key)
	}
	return e, s.observed(ctx, TypeKV, "get", capabilityID, began, err)
}

// Exists reports whether a key exists, and returns its revision.
func (s *Session) Exists(ctx context.Context, capabilityID, bucket, key string) (revision uint64, ok bool, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "exists")
	if err != nil {
		return 0, false, err
	}
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		revision, ok, err = kv.Exists(ctx, bucket, key)
	}
	return revision, ok, s.observed(ctx, TypeKV, "exists", capabilityID, began, err)
}

// Set writes a key. This is the only place that checks the size of values and their TTL.
func (s *Session) Set(
	ctx context.Context, capabilityID, bucket, key string, value []byte, o SetOptions,
) (revision uint64, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "set")
	if err != nil {
		return 0, err
	}
	kv, err := s.keys(capabilityID, WriteKey, &bucket)
	switch {
	case err != nil:
	case len(value) > MaxValue:
		err = Errorf(Exhausted, "the value has %d bytes; the limit is %d", len(value), MaxValue)
	case o.TTL < 0:
		err = Errorf(InvalidRequest, "invalid TTL %s; want 0 or more", o.TTL)
	default:
		if err = ValidateKey(key); err == nil {
			revision, err = kv.Set(ctx, bucket, key, value, o)
		}
	}
	return revision, s.observed(ctx, TypeKV, "set", capabilityID, began, err)
}

// Delete removes a key.
func (s *Session) Delete(ctx context.Context, capabilityID, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "delete")
	if err != nil {
		return false, err
	}
	kv, err := s.keys(capabilityID, DeleteKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		existed, err = kv.Delete(ctx, bucket, key, ifRevision)
	}
	return existed, s.observed(ctx, TypeKV, "delete", capabilityID, began, err)
}

// Increment adds to a number and returns the sum. It needs both read and write permission.
func (s *Session) Increment(ctx context.Context, capabilityID, bucket, key string, by int64) (sum int64, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "increment")
	if err != nil {
		return 0, err
	}
	kv, err := s.keys(capabilityID, ReadKey|WriteKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		sum, err = kv.Increment(ctx, bucket, key, by)
	}
	return sum, s.observed(ctx, TypeKV, "increment", capabilityID, began, err)
}

// List returns a page of keys. The limit is capped at [MaxList], which is also used for 0.
func (s *Session) List(
	ctx context.Context, capabilityID, bucket, prefix, after string, limit int,
) (keys []string, more bool, err error) {
	ctx, began, err := s.begin(ctx, TypeKV, "list")
	if err != nil {
		return nil, false, err
	}
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	switch {
	case err != nil:
	case len(prefix) > MaxKey || len(after) > MaxKey:
		err = Errorf(InvalidRequest, "the prefix has %d bytes and the start key %d; the limit is %d", len(prefix), len(after), MaxKey)
	default:
		if limit <= 0 || limit > MaxList {
			limit = MaxList
		}
		keys, more, err = kv.List(ctx, bucket, prefix, after, limit)
	}
	return keys, more, s.observed(ctx, TypeKV, "list", capabilityID, began, err)
}
