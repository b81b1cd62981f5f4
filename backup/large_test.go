package backup

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/metrics"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

const million = 1_000_000

// millionNames is a view that makes up its keys.
type millionNames struct {
	nameView

	digest uint64
}

func (v millionNames) Digest() uint64                          { return v.digest }
func (v millionNames) BlobNames(each func(kv.Key) error) error { return v.All(each) }

func (v millionNames) All(each func(kv.Key) error) (err error) {
	for n := int64(0); n < million && err == nil; n++ {
		id, k := numbered(n), kv.Key{Provider: capability.BlobNames + "blob", Bucket: "b", Name: fmt.Sprint(million + n), Revision: 1}
		name := &pb.BlobName{Current: &pb.BlobVersion{Sha256: id[:], SizeBytes: 1}}
		if k.Value, err = (proto.MarshalOptions{}).MarshalAppend(kv.Weight{}.Append(nil), name); err == nil {
			err = each(k)
		}
	}
	return err
}

// The storage has an empty object for each content from the start, and nothing reads these.
//
//test:large
func TestLargeNumberOfBlobsTakesLittleMemory(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("run `make large`")
	}
	c, top, names := newWorld(t), t.TempDir(), millionNames{}
	c.server.Storage = &pb.BackupStorage{Url: "file://" + top}
	c.begin("backup-a", nil)
	dir := filepath.Join(top, "backup-a", blobDir)
	c.must(os.Mkdir(dir, 0o700))
	const unused = 100
	for n := range int64(million + unused) {
		c.must(os.WriteFile(filepath.Join(dir, partName(numbered(n).String()+"-1", 1, trailerMark)), nil, 0o600))
	}
	c.must(names.All(func(k kv.Key) error { names.digest += k.Digest(); return nil }))
	c.w.cfg.Keys = func(context.Context) (KeyView, error) { return names, nil }
	defer c.w.blobs.index.clear()

	stop := watchHeap(t, "the base, the check and pruning")
	_ = c.round(interval) // it may end before the check does
	c.must(c.round(interval))
	if stop(); len(c.streams(unusedBlobDir)) != unused {
		t.Error("the unused contents aren't marked")
	}

	defer watchHeap(t, "reading")()
	file, err := os.Create(filepath.Join(top, "snapshot"))
	c.must(err)
	defer file.Close()
	to, q := bufio.NewWriter(file), Query{Storage: c.server.Storage, Keys: []age.Identity{c.key}, Dir: t.TempDir()}
	q.Once, q.NoContents = true, true
	_, err = Read(t.Context(), q, to)
	c.must(err)
	c.must(to.Flush())
	info, err := file.Stat()
	c.must(err)
	f, err := snapshotfile.Open(file, info.Size())
	if c.must(err); f.Blobs[0].Len() != million {
		t.Errorf("the backup has %d blobs", f.Blobs[0].Len())
	}
}

// watchHeap returns a function that checks the largest live heap until then.
func watchHeap(t *testing.T, during string) (stop func()) {
	t.Helper()
	peak := make(chan uint64)
	go func() {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for most := uint64(0); ; most = max(most, live[0].Value.Uint64()) {
			select {
			case peak <- most:
				return
			case <-t.Context().Done():
				return
			case <-time.After(10 * time.Millisecond):
				metrics.Read(live)
			}
		}
	}()
	return func() {
		mib := <-peak >> 20
		if t.Logf("%s: %d MiB of live heap", during, mib); mib > 100 {
			t.Error("that is too much")
		}
	}
}
