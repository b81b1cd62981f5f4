package blobtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Run runs all checks. Each uses a bucket of its own, which must be empty.
func Run(t *testing.T, blobs capability.Blobs) {
	t.Helper()
	for name, check := range map[string]func(bucket){
		"BlobsOfAllSizesComeBack":       bucket.sizes,
		"RangesHaveTheirBytes":          bucket.ranges,
		"TypeAndMetadataAreKept":        bucket.description,
		"MissingBlobsAreNotFound":       bucket.missing,
		"ConditionsAreChecked":          bucket.conditions,
		"OneOfManyCreatorsWins":         bucket.creators,
		"ListsAreSortedAndPaged":        bucket.lists,
		"FailedUploadsChangeNothing":    bucket.failures,
		"OpenBlobsNeverHaveOtherBytes":  bucket.replaced,
		"BucketsDoNotSeeOneAnotherKeys": bucket.apart,
	} {
		t.Run(name, func(t *testing.T) { check(bucket{t, blobs, name}) })
	}
}

// Content returns bytes that depend only on the arguments.
func Content(seed uint64, size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)}).Read(content) // never fails
	return content
}

// Put stores a blob, or ends the test.
func Put(t testing.TB, blobs capability.Blobs, bucket, key string, content []byte) capability.BlobInfo {
	t.Helper()
	o := capability.PutOptions{ContentType: capability.DefaultContentType}
	info, err := blobs.Put(t.Context(), bucket, key, bytes.NewReader(content), o)
	if err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
	return info
}

// Want ends the test unless a blob has a content.
func Want(t testing.TB, blobs capability.Blobs, bucket, key string, content []byte) capability.BlobInfo {
	t.Helper()
	b, err := blobs.Open(t.Context(), bucket, key)
	if err != nil {
		t.Fatalf("open %s: %v", key, err)
	}
	defer b.Close()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, content) || b.Size != int64(len(content)) {
		t.Fatalf("%s has the size %d, and other %d bytes than the %d that were stored: %v", key, b.Size, len(got), len(content), err)
	}
	return b.BlobInfo
}

type bucket struct {
	*testing.T

	blobs capability.Blobs
	name  string
}

func (b bucket) put(key string, content []byte) capability.BlobInfo {
	return Put(b, b.blobs, b.name, key, content)
}

func (b bucket) want(key string, content []byte) capability.BlobInfo {
	return Want(b, b.blobs, b.name, key, content)
}

func (b bucket) putIf(content string, c capability.BlobCondition) error {
	o := capability.PutOptions{ContentType: "text/plain", If: c}
	_, err := b.blobs.Put(b.Context(), b.name, "a", bytes.NewReader([]byte(content)), o)
	return err
}

func (b bucket) fails(what string, err error, status capability.Status) {
	b.Helper()
	if !blob.Is(err, status) {
		b.Errorf("%s: got %v, want %s", what, err, status)
	}
}

// large needs several parts in S3, and fills the queues of the voters.
const large = 9<<20 + 17

func (b bucket) sizes() {
	etags := map[string]bool{}
	for _, size := range []int{0, 1, blob.PieceSize - 1, blob.PieceSize, blob.PieceSize + 1, 8 << 20, large} {
		content := Content(uint64(size), size)
		stored := b.put("a", content)
		inParts := strings.Contains(stored.ETag, "-") // gofakes3 forgets such an ETag, and makes another one
		if got := b.want("a", content); got.ETag != stored.ETag && !inParts || stored.Size != int64(size) || etags[got.ETag] {
			b.Errorf("stored %+v, and got %+v", stored, got)
		}
		etags[stored.ETag] = true
	}
}

func (b bucket) ranges() {
	content := Content(1, 7*blob.PieceSize+5)
	b.put("a", content)
	open, err := b.blobs.Open(b.Context(), b.name, "a")
	if err != nil {
		b.Fatal(err)
	}
	defer open.Close()
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // not a secret
	for range 20 {
		from := random.IntN(len(content))
		want := content[from:min(from+random.IntN(3*blob.PieceSize), len(content))]
		got := make([]byte, len(want))
		if _, err = open.Seek(int64(from-len(content)), io.SeekEnd); err == nil {
			_, err = io.ReadFull(open, got)
		}
		if err != nil || !bytes.Equal(got, want) {
			b.Fatalf("the %d bytes from %d differ: %v", len(want), from, err)
		}
	}
}

func (b bucket) description() {
	const key = "dir/ü ?#%+&.png"
	o := capability.PutOptions{ContentType: "image/png", Metadata: map[string]string{
		"name": "Grüße  aus Köln ", "content-type": "other", "word": "=?utf-8?q?a?=", "x_1.y": "2",
	}}
	if _, err := b.blobs.Put(b.Context(), b.name, key, bytes.NewReader([]byte("x")), o); err != nil {
		b.Fatal(err)
	}
	head, err := b.blobs.Head(b.Context(), b.name, key)
	for _, got := range []capability.BlobInfo{head, b.want(key, []byte("x"))} {
		if err != nil || got.Key != key || got.ContentType != o.ContentType || !maps.Equal(got.Metadata, o.Metadata) ||
			time.Since(got.Modified).Abs() > time.Hour {
			b.Errorf("got %+v, %v", got, err)
		}
	}
	if all, _, err := b.blobs.List(b.Context(), b.name, "dir/ü ", "", 1); err != nil || len(all) != 1 || all[0].Key != key {
		b.Errorf("the list is %+v, %v", all, err)
	}
}

func (b bucket) missing() {
	b.put("a", nil)
	for _, want := range []bool{true, false} {
		if existed, err := b.blobs.Delete(b.Context(), b.name, "a", ""); err != nil || existed != want {
			b.Errorf("delete: got %t, %v; want %t", existed, err, want)
		}
	}
	_, err := b.blobs.Head(b.Context(), b.name, "a")
	b.fails("head", err, capability.NotFound)
	_, err = b.blobs.Open(b.Context(), b.name, "a")
	b.fails("open", err, capability.NotFound)
}

func (b bucket) conditions() {
	type when = capability.BlobCondition
	b.fails("replace nothing", b.putIf("0", when{Match: capability.AnyETag}), capability.Conflict)
	first := b.put("a", []byte("1")).ETag
	for _, c := range []when{{NoneMatch: capability.AnyETag}, {NoneMatch: first}, {Match: "other"}} {
		b.fails(fmt.Sprint(c), b.putIf("0", c), capability.Conflict)
	}
	b.want("a", []byte("1"))
	for n, c := range []when{{Match: first}, {Match: capability.AnyETag}, {NoneMatch: first}} {
		if err := b.putIf(fmt.Sprint(n+2), c); err != nil {
			b.Errorf("%v: %v", c, err)
		}
	}
	_, err := b.blobs.Delete(b.Context(), b.name, "a", first)
	b.fails("delete another version", err, capability.Conflict)
	if existed, err := b.blobs.Delete(b.Context(), b.name, "a", b.want("a", []byte("4")).ETag); err != nil || !existed {
		b.Errorf("delete this version: got %t, %v", existed, err)
	}
}

func (b bucket) creators() {
	var (
		all             sync.WaitGroup
		winners, winner atomic.Int32
	)
	for n := range int32(8) {
		all.Go(func() {
			if err := b.putIf(fmt.Sprint(n), capability.BlobCondition{NoneMatch: capability.AnyETag}); err != nil {
				b.fails("create", err, capability.Conflict)
				return
			}
			winners.Add(1)
			winner.Store(n)
		})
	}
	if all.Wait(); winners.Load() != 1 {
		b.Fatalf("%d uploads have created the blob", winners.Load())
	}
	b.want("a", fmt.Append(nil, winner.Load()))
}

func (b bucket) keys(prefix, after string, limit int) (keys []string, more bool) {
	all, more, err := b.blobs.List(b.Context(), b.name, prefix, after, limit)
	if err != nil {
		b.Fatal(err)
	}
	for _, info := range all {
		if keys = append(keys, info.Key); info.Size != int64(len(info.Key)) || info.ETag == "" || info.Metadata != nil {
			b.Errorf("the list has %+v", info)
		}
	}
	return keys, more
}

func (b bucket) lists() {
	for _, key := range []string{"b/2", "a", "b/10", "b0", "c", "b/1"} {
		b.put(key, []byte(key))
	}
	for _, c := range []struct {
		prefix, after string
		limit         int
		want          []string
		more          bool
	}{
		{"", "", 10, []string{"a", "b/1", "b/10", "b/2", "b0", "c"}, false},
		{"b/", "", 2, []string{"b/1", "b/10"}, true},
		{"b/", "b/10", 1, []string{"b/2"}, false},
		{"b/1", "a", 2, []string{"b/1", "b/10"}, false},
		{"b", "c", 2, nil, false},
		{"d", "", 2, nil, false},
	} {
		if got, more := b.keys(c.prefix, c.after, c.limit); !slices.Equal(got, c.want) || more != c.more {
			b.Errorf("%+v: got %q, %t", c, got, more)
		}
	}
}

func (b bucket) failures() {
	b.put("a", []byte("a"))
	for _, size := range []int{0, 100, large} {
		for _, key := range []string{"a", "new"} {
			body := io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(io.ErrUnexpectedEOF))
			if _, err := b.blobs.Put(b.Context(), b.name, key, body, capability.PutOptions{}); !errors.Is(err, io.ErrUnexpectedEOF) {
				b.Errorf("a body that breaks after %d bytes: got %v", size, err)
			}
		}
	}
	b.want("a", []byte("a"))
	if got, _ := b.keys("", "", 10); !slices.Equal(got, []string{"a"}) {
		b.Errorf("the bucket has %q", got)
	}
}

func (b bucket) replaced() {
	content := Content(1, 3*blob.PieceSize)
	b.put("a", content)
	open, err := b.blobs.Open(b.Context(), b.name, "a")
	if err != nil {
		b.Fatal(err)
	}
	defer open.Close()
	b.put("a", Content(2, len(content)))
	for _, from := range []int{0, blob.PieceSize} {
		_, _ = open.Seek(int64(from), io.SeekStart) // it is within the blob
		if got, err := io.ReadAll(open); !bytes.HasPrefix(content[from:], got) || err == nil && len(got) != len(content)-from {
			b.Errorf("from byte %d on, the blob has %d other bytes: %v", from, len(got), err)
		}
	}
}

func (b bucket) apart() {
	Put(b, b.blobs, b.name+"2", "a", nil)
	if got, _ := b.keys("", "", 10); got != nil {
		b.Errorf("the bucket has %q", got)
	}
}
