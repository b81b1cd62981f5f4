package replica

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// record is what the store knows about a key.
type record struct {
	Revision uint64
	Expires  int64 // Unix nanoseconds, or forever
	Value    []byte
}

const (
	maxPath    = 2*(maxName+2) + capability.MaxKey
	recordHead = 16
	maxRecord  = recordHead + capability.MaxValue
	forever    = 0
)

func decodeRecord(b []byte) record {
	return record{
		Revision: binary.BigEndian.Uint64(b), Expires: int64(binary.BigEndian.Uint64(b[8:])), Value: b[recordHead:],
	}
}

func (r record) expired(now int64) bool { return expired(r.Expires, now) }

func expired(expires, now int64) bool { return expires != forever && expires <= now }

// expiresAfter returns the expiry time of a key that is written now.
func expiresAfter(now, ttl int64) int64 {
	switch {
	case ttl <= 0:
		return forever
	case now > math.MaxInt64-ttl:
		return math.MaxInt64
	}
	return now + ttl
}

// path returns a key's position in the store. The keys of a bucket are adjacent and sorted by their
// bytes.
func path(provider, bucket, key string) []byte {
	b := make([]byte, 0, len(provider)+len(bucket)+len(key)+4)
	b = binary.AppendUvarint(b, uint64(len(provider)))
	b = append(b, provider...)
	b = binary.AppendUvarint(b, uint64(len(bucket)))
	b = append(b, bucket...)
	return append(b, key...)
}

// split returns the parts of a path. ok is false if it is damaged.
func split(path []byte) (at scope, key string, ok bool) {
	r := fields{rest: path}
	at = scope{r.text(maxName), r.text(maxName)}
	return at, string(r.rest), !r.damaged
}

// entry is a record with its path. Blocks and snapshots encode it alike: entryMark, the path and
// the record, both after their lengths.
type entry struct {
	record

	path    []byte
	encoded []byte // contains path and Value
}

const entryMark = 1

func appendEntry(b, path []byte, r record) []byte {
	b = binary.AppendUvarint(append(b, entryMark), uint64(len(path)))
	b = binary.AppendUvarint(append(b, path...), uint64(recordHead+len(r.Value)))
	b = binary.BigEndian.AppendUint64(b, r.Revision)
	b = binary.BigEndian.AppendUint64(b, uint64(r.Expires))
	return append(b, r.Value...)
}

// entriesOf returns the entries of a block. The content must have passed its checksum.
func entriesOf(content []byte) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for len(content) > 0 {
			path, rest := cutField(content[1:])
			raw, rest := cutField(rest)
			if !yield(entry{decodeRecord(raw), path, content[:len(content)-len(rest)]}) {
				return
			}
			content = rest
		}
	}
}

func cutField(b []byte) (field, rest []byte) {
	size, n := binary.Uvarint(b)
	end := n + int(size)
	return b[n:end], b[end:]
}

// digestOf returns the sum of the hashes of some encoded entries. Voters compare such sums, so the
// hash must be the same in all versions.
func digestOf(content []byte) (sum uint64) {
	for e := range entriesOf(content) {
		// A CRC is linear. Without mixing, the sum could miss that two keys have swapped their values.
		const odd = 0x9e3779b97f4a7c15
		h := uint64(atomicfile.Checksum(0, e.encoded)) * odd
		sum += (h ^ h>>32) * odd
	}
	return sum
}
