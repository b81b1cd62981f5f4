package capability

import (
	"context"
	"regexp"
	"time"
	"unicode/utf8"
)

// Limits of keys and values.
const (
	MaxKey   = 512     // bytes of UTF-8
	MaxValue = 1 << 20 // bytes
	MaxList  = 1000    // keys in one page
)

// Entry is the value of a key.
type Entry struct {
	Value    []byte // read-only: engines may share it
	Revision uint64 // increases with each write of the key; never 0
	// Expires is when the key expires. It is zero for never, and with engines outside of the cluster.
	Expires time.Time
}

// SetOptions configures [KV.Set].
type SetOptions struct {
	// After this time the key expires; 0 for never. Engines may round it up to whole seconds.
	TTL time.Duration
	// Write only if the key is at this revision, otherwise return Conflict. 0 means that the key
	// must not exist. nil writes in any case.
	IfRevision *uint64
}

// KV stores keys and values in buckets. When a write has succeeded, later reads see it, and it is
// as durable as the engine promises. Errors are [*Error]. A write that returns Timeout or
// Unavailable may have been carried out. Engines can rely on valid arguments, because [Session]
// checks them.
type KV interface {
	// Get returns the value of a key, or NotFound.
	Get(ctx context.Context, bucket, key string) (Entry, error)
	// Exists reports whether a key exists, and returns its revision.
	Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error)
	// Set writes a key and returns its new revision.
	Set(ctx context.Context, bucket, key string, value []byte, o SetOptions) (revision uint64, err error)
	// Delete removes a key and reports whether it existed. With ifRevision, it returns Conflict if
	// the key is at another revision.
	Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error)
	// Increment atomically adds to a number, which is stored as decimal text, and returns the sum.
	// A missing key counts as 0. It returns InvalidRequest if the value is not a number or the sum
	// exceeds 64 bits. The key keeps its expiry time.
	Increment(ctx context.Context, bucket, key string, by int64) (int64, error)
	// List returns up to limit keys with a prefix that sort after the given key, in byte order, and
	// whether there are more.
	List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error)
}

// NoKey returns the error for a key that doesn't exist.
func NoKey(bucket, key string) error {
	return Errorf(NotFound, "key %q doesn't exist in bucket %q", key, bucket)
}

// WrongRevision returns the error for a key that is at another revision than a write expects.
func WrongRevision(revision uint64) error {
	if revision == 0 {
		return Errorf(Conflict, "the key doesn't exist")
	}
	return Errorf(Conflict, "the key is at revision %d", revision)
}

// ValidateKey returns an error if a key is empty, too long or not UTF-8.
func ValidateKey(key string) error {
	switch {
	case key == "":
		return Errorf(InvalidRequest, "the key is empty")
	case len(key) > MaxKey:
		return Errorf(InvalidRequest, "the key has %d bytes; the limit is %d", len(key), MaxKey)
	case !utf8.ValidString(key):
		return Errorf(InvalidRequest, "the key is not UTF-8")
	}
	return nil
}

// ValidateBucket checks the name of a bucket.
func ValidateBucket(bucket string) error {
	if !bucketPattern.MatchString(bucket) {
		return Errorf(InvalidRequest, "invalid bucket %q; want 1 to 64 letters, digits, dots, dashes or underscores", clip(bucket))
	}
	return nil
}

var bucketPattern = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9._-]{0,62}[a-zA-Z0-9])?$`)
