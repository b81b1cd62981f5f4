package backup

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/wasmatrix/wasmatrix/internal/boltfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// forgetful is a view whose history has lost a write.
type forgetful struct{ counter }

func (forgetful) Changes(context.Context, kv.Mark, func(kv.Key) error) error { return nil }

func TestKeysThatTheClusterNeverHadAreNotRestored(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	c.w.cfg.Keys = func(context.Context) (KeyView, error) { return forgetful{c.view()}, nil }
	c.commit(interval, interval)
	c.isUnreadable(time.Time{}, "digest")
	c.isUnreadable(c.now().Add(-time.Second), "digest")
	c.has(start.Add(interval+time.Second), "1 2")
}

func TestDeletedKeysAreNotReplayed(t *testing.T) {
	c, f := &world{T: t}, keyFile{path: filepath.Join(t.TempDir(), "keys")}
	for _, k := range []*pb.BackupKey{{Bucket: "kept", Revision: 1}, {Bucket: "deleted", Revision: 2}, {Bucket: "deleted"}} {
		c.must(f.put(k))
	}
	var got []string
	c.must(f.ranges(start, func(r *pb.KeyRange) error {
		got = append(got, r.GetBucket().GetName())
		return nil
	}))
	if !slices.Equal(got, []string{"kept"}) {
		t.Errorf("the buckets are %q", got)
	}
}

// A file that is cut off gives the same SIGBUS as a disk that fails a read.
func TestKeysThatCannotBeReadFromDiskAreAnError(t *testing.T) {
	c, f := &world{T: t}, keyFile{path: filepath.Join(t.TempDir(), "keys")}
	key := &pb.BackupKey{Revision: 1, Value: make([]byte, batchBytes)}
	c.must(f.put(key))
	err := f.with(func(b *bbolt.Bucket) error { return errors.Join(os.Truncate(f.path, 0), b.Delete(sortKey(key))) })
	if !errors.Is(err, boltfile.ErrPanicked) {
		t.Fatalf("got %v", err)
	}
	db, err := bbolt.Open(f.path, 0o600, &bbolt.Options{Timeout: time.Nanosecond})
	c.must(err)
	c.must(db.Close())
}

func TestBackupOfALaterVersionIsNotRestoredInPart(t *testing.T) {
	c := newWorld(t)
	c.commit(interval)
	e := &entry{number: c.w.next, began: c.now().UnixNano() + 1, parent: c.w.head.began, position: c.w.head.position}
	*c.clock = c.now().Add(interval)
	u := c.w.to.upload(t.Context(), logDir, e.streamID())
	c.must(c.w.finish(u, e, lacking{}, u.record(&pb.BackupRecord{}))) // no field that this version knows
	c.isUnreadable(time.Time{}, "data that needs a later version")
	c.replace(aboutName, bytes.Replace(c.get(aboutName), []byte(`"format":1`), []byte(`"format":2`), 1))
	c.isUnreadable(time.Time{}, "has format 2")
}
