package raftlog

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// These are the offsets of a record's fields. Numbers are little-endian. The extensions and the
// data follow the header. Both checksums are CRC-32C, and start from the segment's salt. So neither
// the data of a guest nor the remains of another file pass for a record.
const (
	atIndex      = 0
	atTerm       = 8
	atTime       = 16 // nanoseconds since 1970, or 0
	atExtensions = 24 // their length
	atData       = 28 // its length
	atType       = 32
	atBegins     = 33 // 1 in the first record of a write
	atBodySum    = 34
	atHeaderSum  = 38
	headerSize   = 42
)

var le = binary.LittleEndian

// salt is the random number of a segment.
type salt uint32

func (s salt) sum(b []byte) uint32 { return atomicfile.Checksum(uint32(s), b) }

// appendRecord appends the record of an entry.
func (s salt) appendRecord(to []byte, e *raft.Log, begins bool) []byte {
	at := len(to)
	to = append(append(append(to, make([]byte, headerSize)...), e.Extensions...), e.Data...)
	r := to[at:]
	le.PutUint64(r[atIndex:], e.Index)
	le.PutUint64(r[atTerm:], e.Term)
	if !e.AppendedAt.IsZero() {
		le.PutUint64(r[atTime:], uint64(e.AppendedAt.UnixNano()))
	}
	le.PutUint32(r[atExtensions:], uint32(len(e.Extensions)))
	le.PutUint32(r[atData:], uint32(len(e.Data)))
	r[atType] = byte(e.Type)
	if begins {
		r[atBegins] = 1
	}
	le.PutUint32(r[atBodySum:], s.sum(r[headerSize:]))
	le.PutUint32(r[atHeaderSum:], s.sum(r[:atHeaderSum]))
	return to
}

func (s salt) hasHeader(b []byte) bool {
	return len(b) >= headerSize && le.Uint32(b[atHeaderSum:]) == s.sum(b[:atHeaderSum])
}

// readRecord reads the record with an index from the beginning of b, and returns its size. It
// returns 0 if there is no such record. The entry refers to b.
func (s salt) readRecord(b []byte, index uint64, e *raft.Log) (size int) {
	if !s.hasHeader(b) || le.Uint64(b[atIndex:]) != index {
		return 0
	}
	data := headerSize + uint64(le.Uint32(b[atExtensions:]))
	end := data + uint64(le.Uint32(b[atData:]))
	if end > uint64(len(b)) || le.Uint32(b[atBodySum:]) != s.sum(b[headerSize:end]) {
		return 0
	}
	*e = raft.Log{
		Index: index, Term: le.Uint64(b[atTerm:]), Type: raft.LogType(b[atType]),
		Extensions: b[headerSize:data:data], Data: b[data:end:end],
	}
	if at := le.Uint64(b[atTime:]); at != 0 {
		e.AppendedAt = time.Unix(0, int64(at))
	}
	return int(end)
}
