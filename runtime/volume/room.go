package volume

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	// measureEvery is how often a writer asks for the room, and probeEvery how often it tries a
	// bucket that has refused a blob.
	measureEvery, probeEvery = time.Second, 5 * time.Second
	// idleAfter is how often a writer asks without a change, before it stops asking.
	idleAfter = 5
	// nameBytes is about what the rows of a name take.
	nameBytes = 512
)

// room is what the cluster can still store. A write takes its room before it succeeds, because the
// program can't be told later. Deleting, renaming and truncating need none.
//
// Others use the same disks, and S3 doesn't tell its room. So a blob may be refused all the same.
// Its content then becomes rows, which may take more of the disks.
type room struct {
	rows, blobs int64 // bytes, before the changes that aren't stored yet
	refusal     error // of the bucket, until it takes a blob again
	probed      time.Time
	// outdated is set when the writer becomes idle, and closed when it has measured the room again.
	outdated chan struct{}
}

// awaitRoomLocked has the room measured if the writer was idle, and releases the lock meanwhile. If
// the leader is slow to answer, the last known room applies.
func (v *Volume) awaitRoomLocked() {
	outdated := v.room.outdated
	if outdated == nil {
		return
	}
	v.room.outdated = nil
	wake.Up(v.wake)
	v.mu.Unlock()
	defer v.mu.Lock()
	select {
	case <-outdated:
	case <-time.After(measureEvery):
	}
}

// idle waits for the next change without asking for the room, and then measures it. It reports
// false at once if the bucket has yet to be probed.
func (v *Volume) idle(ctx context.Context) bool {
	v.mu.Lock()
	if v.room.refusal != nil {
		v.mu.Unlock()
		return false
	}
	v.room.outdated = make(chan struct{})
	defer close(v.room.outdated)
	v.mu.Unlock()
	select {
	case <-v.wake:
		_ = v.measure(ctx) // the next batch reports a failure that lasts
	case <-ctx.Done():
	}
	return true
}

// fitsLocked returns an error unless the cluster can store more bytes of a file with some size.
func (v *Volume) fitsLocked(size int64, more int) error {
	free, refusal := v.room.rows, error(nil)
	if size > mostPages*pageSize {
		free, refusal = v.room.blobs, v.room.refusal
	}
	switch {
	case int64(v.cache.dirty+len(v.unstored.names)*nameBytes+more) > free:
		v.cfg.Explain("the disks of the voters have no room for more files of the volume; " +
			"delete files, enlarge the disks, or keep large files in S3 with `wasmatrix blob move`")
	case refusal != nil, isFull(v.failure):
		v.cfg.Explain("there is no room for more files of the volume: %s", cmp.Or(refusal, v.failure))
	default:
		return nil
	}
	return files.ErrNoSpace
}

func isFull(err error) bool {
	return err != nil && capability.FromError(err).Status == capability.Exhausted
}

// Short reports whether the cluster lacks room for a large file, whatever the volume's size is.
func (v *Volume) Short() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.room.blobs < dirtyBytes || v.room.refusal != nil
}

// measure asks how much room the disks have. No batch may be in flight.
func (v *Volume) measure(ctx context.Context) error {
	rows, err := v.cfg.Write.rowsOf(ctx, capability.AskVolumeRoom.With())
	if err != nil {
		return fmt.Errorf("ask how much room there is for %s: %w", v.cfg.Bucket, err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.room.rows, v.room.blobs = end, end; len(rows) > 0 {
		v.room.rows, v.room.blobs = rows[0][0].Int, rows[0][1].Int
	}
	return nil
}

// probe finds out whether a bucket that has refused a blob has room again.
func (v *Volume) probe(ctx context.Context) {
	v.mu.Lock()
	r := v.room
	v.mu.Unlock()
	if r.refusal == nil || r.blobs < chunkSize || time.Since(r.probed) < probeEvery {
		return
	}
	const key = "probe"
	err := v.putBlob(ctx, key, make([]byte, chunkSize))
	if err == nil {
		_, err = v.cfg.Blobs.Delete(ctx, v.cfg.Bucket, key, "")
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.room.refusal, v.room.probed = err, time.Now()
}

// putBlob stores a blob, and remembers if there is no room for it.
func (v *Volume) putBlob(ctx context.Context, key string, data []byte) error {
	_, err := v.cfg.Blobs.Put(ctx, v.cfg.Bucket, key, bytes.NewReader(data), capability.PutOptions{Size: new(int64(len(data)))})
	if isFull(err) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.room.refusal = err
	}
	return err
}
