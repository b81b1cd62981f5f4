package backup

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	kv "github.com/wasmatrix/wasmatrix/capability/kv/replica"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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
