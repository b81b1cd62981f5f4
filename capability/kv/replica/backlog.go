package replica

import "github.com/hashicorp/raft"

// A snapshot writes the whole store, so the limits of the backlog grow with the store.
const (
	// A snapshot is due when the log has grown by this size, or by half the size of the store if
	// that is more.
	snapshotBytes = 64 << 20
	// entryOverhead is the size of a log entry without its command.
	entryOverhead = 256
	// It is also due after this many changes, or after one for each bytesPerChange of the store if
	// that is more. At a start, one change takes as long as about half that many bytes of a snapshot.
	snapshotChanges = 1 << 15
	bytesPerChange  = 8 << 10
	// Minimum number of log entries kept for lagging replicas.
	trailingLogs = 512
)

// backlog is the log since the last snapshot, which a start has to apply again.
type backlog struct {
	bytes, entries int64
	swept          int64 // keys
}

func (b *backlog) add(l *raft.Log) {
	b.bytes += int64(len(l.Data)) + entryOverhead
	b.entries++
}

// due reports whether a store of that size needs a snapshot, and how many entries the log should
// keep.
func (b *backlog) due(stored int64) (keep uint64, due bool) {
	if b.bytes >= max(snapshotBytes, stored/2) {
		return trailingLogs, true
	}
	// These entries are small. While they stay, a lagging replica needs no snapshot.
	return uint64(max(trailingLogs, b.entries)), b.entries+b.swept >= max(snapshotChanges, stored/bytesPerChange)
}
