package volume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// stores writes one batch.
func (m mounted) stores() {
	m.Helper()
	number := m.volume.Batch() + 1
	b := m.volume.begin(number)
	m.must(m.volume.store(m.Context(), b))
	m.volume.end(b, number, nil)
}

var errFull = capability.Errorf(capability.Exhausted, "it is full")

func TestWriteTakesItsRoomBeforeItSucceeds(t *testing.T) {
	r := newRig(t)
	m, large := r.mount(), make([]byte, chunkSize)
	m.volume.room = room{rows: 4 * chunkSize, blobs: 5 * chunkSize / 2}
	r.must(write(m.File, "data/stored", 0, large))
	m.stores()
	r.must(write(m.File, "data/unstored", 0, large))
	r.refuses(write(m.File, "data/more", 0, large), files.ErrNoSpace)
	var err error
	small := 0
	for ; err == nil && small < 200; small++ {
		err = write(m.File, fmt.Sprint("data/", small), 0, large[:20_000])
	}
	if r.refuses(err, files.ErrNoSpace); small < 90 {
		t.Errorf("only %d small files fit into 2 MiB", small)
	}
	m.volume.room = room{}
	r.refuses(m.Mkdir("data/sub"), files.ErrNoSpace)
	r.must(m.Rename("data/0", m.File, "data/first"), m.Remove("data/1"), write(m.File, "data/stored", 5, nil))
	m.stores()
	r.same(r.tree(r.mount().File, "data"), r.tree(m.File, "data"))
}

func TestIdleWriterAsksForRoomOnlyBeforeItsNextWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked, free atomic.Int64
		leader := func(_ context.Context, st capability.Statement) (r capability.Result, _ error) {
			if st.Operation == capability.AskVolumeRoom {
				asked.Add(1)
				r.Columns = slices.Grow(r.Columns, 2)[:2]
				r.Rows = r.Rows.Append(valueOf(free.Load())).Append(valueOf(free.Load()))
			}
			return r, nil
		}
		v, err := Open(t.Context(), Config{Read: leader, Write: leader, Writer: 1, Explain: t.Logf})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = v.Run(t.Context()) }()
		for _, room := range []int64{chunkSize, 0, chunkSize} {
			asked.Store(0)
			if time.Sleep(time.Hour); asked.Load() > idleAfter {
				t.Errorf("the writer asked %d times in an idle hour", asked.Load())
			}
			free.Store(room)
			if err := v.Room(); (err == nil) != (room > 0) {
				t.Errorf("with room for %d bytes, got %v", room, err)
			}
		}
	})
}

type fullBucket struct{ capability.Blobs }

func (fullBucket) Put(context.Context, string, string, io.Reader, capability.PutOptions) (capability.BlobInfo, error) {
	return capability.BlobInfo{}, errFull
}

// A refused blob was retried forever. It held back all later changes, including deletions.
func TestFullBucketLosesNothingAndBlocksNoDeletion(t *testing.T) {
	r := newRig(t)
	m, large := r.mount(), bytes.Repeat([]byte("seven b"), chunkSize/3)
	r.must(write(m.File, "data/old", 0, large))
	m.stores()
	m.volume.cfg.Blobs = fullBucket{&r.blobs}
	r.must(write(m.File, "data/accepted", 0, large), m.Remove("data/old"))
	m.stores()
	r.refuses(write(m.File, "data/new", 0, large), files.ErrNoSpace)
	m.volume.cfg.Blobs = &r.blobs
	free := m.volume.room.blobs
	m.volume.room.blobs = 0 // a probe must not take the last room of the disks
	m.volume.probe(t.Context())
	m.volume.room.blobs = free
	r.refuses(write(m.File, "data/new", 0, large), files.ErrNoSpace)
	m.volume.probe(t.Context())
	if r.must(m.volume.Collect(t.Context(), r.tables(), 0)); r.countBlobs() != 0 {
		t.Errorf("%d blobs are left", r.countBlobs())
	}
	r.must(write(m.File, "data/new", 0, large))
	m.stores()
	r.same(r.tree(r.mount().File, "data"), r.tree(m.File, "data"))
}

// A leader of version 0.4 applies the quota of databases.
func TestFullDatabaseRefusesTheNextWrite(t *testing.T) {
	r := newRig(t)
	m := r.mount()
	r.must(write(m.File, "data/a", 0, []byte("a")))
	m.volume.end(m.volume.begin(1), 1, errFull)
	r.refuses(write(m.File, "data/a", 1, []byte("b")), files.ErrNoSpace)
	r.must(m.Remove("data/a"))
	m.stores()
	r.must(write(m.File, "data/b", 0, []byte("b")))
}

// A copy that took over a minute failed at a file that the process had replaced meanwhile.
func TestReaderRetainsOnlyTheBlobsOfItsMoment(t *testing.T) {
	r := newRig(t)
	ctx, m := t.Context(), r.mount()
	const count = keysAtOnce + 1
	fill := func(letter byte) {
		for n := range count {
			r.must(write(m.File, fmt.Sprint("data/", n), 0, bytes.Repeat([]byte{letter}, 3*pageSize)))
		}
		m.stores()
	}
	fill('a')
	want := r.tree(m.File, "data")
	reader, err := Open(ctx, Config{Read: Snapshot(ctx, r.tables()), Blobs: &r.blobs, Bucket: "b", Explain: r.Logf})
	r.must(err)
	fill('b')
	fill('c')
	if r.must(reader.Retain(ctx, r.tables()), m.volume.Collect(ctx, r.tables(), 0)); r.countBlobs() != 2*count {
		t.Errorf("there are %d blobs, want %d", r.countBlobs(), 2*count)
	}
	fs := files.New(files.Config{Disk: files.Disk{Volume: reader, Path: "/data", Explain: r.Logf}})
	defer fs.Close()
	r.same(r.tree(fs.Root(), "data"), want)

	_, err = reader.cfg.Read.rows(ctx, "ROLLBACK; SELECT missing")
	if _, next := reader.cfg.Read.rows(ctx, "SELECT 1"); err == nil || !errors.Is(next, err) {
		t.Errorf("after the end of its transaction with %v, the snapshot returned %v", err, next)
	}
}
