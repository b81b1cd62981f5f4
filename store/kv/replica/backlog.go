package replica

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A snapshot writes the whole store, so the limits of the backlog grow with the store.
const (
	// A snapshot is due when the log has grown by this size, or by half the size of the store if
	// that is more.
	snapshotBytes = 64 << 20
	// entryOverhead is the size of a log entry without its command.
	entryOverhead = 256
	// It is also due after this many changes, or after one for each bytesPerChange of the store if
	// that is more. At a start, these changes take about as long as the snapshot.
	snapshotChanges = 1 << 14
	bytesPerChange  = 16 << 10
	// That limit doesn't apply for this long after a snapshot was sent. Otherwise, under load, the
	// log might be gone whenever a replica on a slow network has received its snapshot.
	catchUpTime = 30 * time.Second
	// Minimum number of log entries kept for lagging replicas.
	trailingLogs = 512
)

// backlog is the log since the last snapshot, which a start has to apply again.
type backlog struct {
	bytes, entries int64
	swept          int64 // keys
	// The sizes of the store at the snapshots that are kept, the newest first.
	kept [snapshotsKept]int64
}

func (b *backlog) add(l *raft.Log) {
	b.bytes += int64(len(l.Data)) + entryOverhead
	b.entries++
}

// due reports whether a store of that size needs a snapshot, and how many entries the log should
// keep.
func (b *backlog) due(stored int64, catchingUp bool) (keep uint64, due bool) {
	if shrunk := slices.Max(b.kept[:]) > 2*stored+snapshotBytes/4; shrunk || b.bytes >= max(snapshotBytes, stored/2) {
		return trailingLogs, true
	}
	// These entries are small. While they stay, a lagging replica needs no snapshot.
	keep = uint64(max(trailingLogs, b.entries))
	return keep, !catchingUp && b.entries+b.swept >= max(snapshotChanges, stored/bytesPerChange)
}

// transfers records when Raft last read from a snapshot.
type transfers struct{ last atomic.Pointer[time.Time] }

// recent reports whether a replica may still be catching up from a snapshot.
func (t *transfers) recent() bool {
	last := t.last.Load()
	return last != nil && time.Since(*last) < catchUpTime
}

// watchedSnapshots is a store whose readers count as transfers.
type watchedSnapshots struct {
	raft.SnapshotStore

	transfers *transfers
}

// Open implements [raft.SnapshotStore].
func (s watchedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, watchedReader{r, s.transfers}, nil
}

type watchedReader struct {
	io.ReadCloser

	transfers *transfers
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.transfers.last.Store(new(time.Now()))
	return r.ReadCloser.Read(p)
}
