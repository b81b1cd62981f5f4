package autotls

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	accountKey = "account"
	hostPrefix = "host/"
	// storeTimeout limits a write with its retries. A new group needs a moment for its replicas.
	storeTimeout = 15 * time.Second
)

// errOutdated means that a key has changed since it was read: another node has led in between, or a
// snapshot was restored.
var errOutdated = errors.New("the stored certificates have changed")

// store keeps the account and the records in the replicated keys, as JSON.
type store struct {
	keys   capability.KV
	bucket string
}

// newStore returns the store for an authority. Each has its own, so that certificates of a staging
// server are replaced as soon as the real one is configured.
func newStore(keys capability.KV, authority string) store {
	return store{keys, fmt.Sprintf("%.8x", sha256.Sum256([]byte(authority)))}
}

// records returns all records by their host.
func (s store) records(ctx context.Context) (map[string]record, error) {
	all := map[string]record{}
	for after, more := "", true; more; {
		var keys []string
		var err error
		if keys, more, err = s.keys.List(ctx, s.bucket, hostPrefix, after, capability.MaxList); err != nil {
			return nil, fmt.Errorf("list the stored certificates: %w", err)
		}
		for _, after = range keys {
			r := record{Host: strings.TrimPrefix(after, hostPrefix)}
			if r.revision, err = s.read(ctx, after, &r); err != nil {
				return nil, err
			}
			all[r.Host] = r
		}
	}
	return all, nil
}

// read decodes a key and returns its revision, or 0 if it doesn't exist.
func (s store) read(ctx context.Context, key string, into any) (uint64, error) {
	e, err := s.keys.Get(ctx, s.bucket, key)
	if hasStatus(err, capability.NotFound) {
		return 0, nil
	}
	if err == nil {
		err = json.Unmarshal(e.Value, into)
	}
	if err != nil {
		return 0, problemf(reasonCluster, "The replicated key %s can't be read: %s", key, quote(err.Error()))
	}
	return e.Revision, nil
}

// write replaces a key if it still has that revision, and updates the revision.
func (s store) write(ctx context.Context, key string, value any, revision *uint64) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	set := func() (uint64, error) {
		return s.keys.Set(ctx, s.bucket, key, text, capability.SetOptions{IfRevision: revision})
	}
	lastAttempt := time.Now().Add(storeTimeout - time.Second)
	next, err := set()
	for hasStatus(err, capability.Unavailable) && time.Now().Before(lastAttempt) && retry.Pause(ctx, 250*time.Millisecond) {
		next, err = set()
	}
	switch {
	case hasStatus(err, capability.Conflict):
		return errOutdated
	case err != nil:
		return problemf(reasonCluster, "The replicated keys can't be written: %s", quote(err.Error()))
	}
	*revision = next
	return nil
}

func (s store) remove(ctx context.Context, r record) error {
	if r.revision == 0 {
		return nil
	}
	_, err := s.keys.Delete(ctx, s.bucket, hostPrefix+r.Host, &r.revision)
	return err
}

func hasStatus(err error, status capability.Status) bool {
	return err != nil && capability.FromError(err).Status == status
}
