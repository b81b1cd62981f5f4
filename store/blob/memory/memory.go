package memory

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Blobs implements [capability.Blobs]. The zero value is empty.
type Blobs struct {
	mu      sync.Mutex // guards buckets
	buckets map[string]map[string]blob
}

type blob struct {
	capability.BlobInfo

	content []byte
}

var _ capability.Blobs = (*Blobs)(nil)

// Put implements [capability.Blobs].
func (m *Blobs) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (capability.BlobInfo, error) {
	content, err := io.ReadAll(body)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return capability.BlobInfo{}, capability.FromError(err)
	}
	hash := sha256.Sum256(content)
	info := capability.BlobInfo{
		Key: key, Size: int64(len(content)), ETag: hex.EncodeToString(hash[:]), ContentType: o.ContentType, Metadata: o.Metadata,
		Modified: time.Now(),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := o.If.Check(key, m.buckets[bucket][key].ETag); err != nil {
		return capability.BlobInfo{}, err
	}
	if m.buckets == nil {
		m.buckets = map[string]map[string]blob{}
	}
	if m.buckets[bucket] == nil {
		m.buckets[bucket] = map[string]blob{}
	}
	m.buckets[bucket][key] = blob{info, content}
	return info, nil
}

// Open implements [capability.Blobs].
func (m *Blobs) Open(_ context.Context, bucket, key string) (*capability.OpenBlob, error) {
	b, err := m.find(bucket, key)
	if err != nil {
		return nil, err
	}
	return &capability.OpenBlob{BlobInfo: b.BlobInfo, ReadSeekCloser: reader{bytes.NewReader(b.content)}}, nil
}

// Head implements [capability.Blobs].
func (m *Blobs) Head(_ context.Context, bucket, key string) (capability.BlobInfo, error) {
	b, err := m.find(bucket, key)
	return b.BlobInfo, err
}

// List implements [capability.Blobs]. Like S3, it omits content types, so tests can't rely on them.
func (m *Blobs) List(_ context.Context, bucket, prefix, after string, limit int) (all []capability.BlobInfo, more bool, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(m.buckets[bucket])) {
		if !strings.HasPrefix(key, prefix) || key <= after {
			continue
		}
		if len(all) == limit {
			return all, true, nil
		}
		info := m.buckets[bucket][key].BlobInfo
		info.ContentType, info.Metadata = "", nil
		all = append(all, info)
	}
	return all, false, nil
}

// Delete implements [capability.Blobs].
func (m *Blobs) Delete(_ context.Context, bucket, key, ifMatch string) (existed bool, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, existed := m.buckets[bucket][key]
	if !existed {
		return false, nil
	}
	if err := (capability.BlobCondition{Match: ifMatch}).Check(key, b.ETag); err != nil {
		return false, err
	}
	delete(m.buckets[bucket], key)
	return true, nil
}

func (m *Blobs) find(bucket, key string) (blob, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, found := m.buckets[bucket][key]
	if !found {
		return b, capability.NoBlob(bucket, key)
	}
	return b, nil
}

type reader struct{ io.ReadSeeker }

func (reader) Close() error { return nil }
