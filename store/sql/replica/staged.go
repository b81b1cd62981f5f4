package replica

import (
	"bufio"
	"encoding/binary"
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// stagedReader reads and checks the records of a staged file.
type stagedReader struct {
	from   *bufio.Reader
	failed bool   // a read, so that the position is unknown
	sums   []byte // of the records that are left
	record []byte // the last one; its block is zeros if it is damaged
}

// readStaged returns a reader for the records that sums describes.
func readStaged(file io.ReaderAt, sums []byte) *stagedReader {
	records := io.NewSectionReader(file, 0, int64(len(sums)/stagedSumSize)*record)
	return &stagedReader{from: bufio.NewReaderSize(records, entryBlocks*record), sums: sums, record: make([]byte, record)}
}

func (r *stagedReader) more() bool { return len(r.sums) > 0 }

// next reads a record, and returns the number and the checksum that its block should have.
func (r *stagedReader) next() (n, checksum uint32, good bool) {
	n, checksum = binary.BigEndian.Uint32(r.sums), binary.BigEndian.Uint32(r.sums[4:])
	if r.sums = r.sums[stagedSumSize:]; !r.failed {
		_, err := io.ReadFull(r.from, r.record)
		r.failed = err != nil
	}
	if good = !r.failed && binary.BigEndian.Uint32(r.record) == n && pages.Checksum(r.record[4:]) == checksum; !good {
		clear(r.record)
		binary.BigEndian.PutUint32(r.record, n)
	}
	return n, checksum, good
}

// appendStagedSums appends the number and the checksum of each record.
func appendStagedSums(sums, records []byte) []byte {
	for ; len(records) > 0; records = records[record:] {
		sums = binary.BigEndian.AppendUint32(append(sums, records[:4]...), pages.Checksum(records[4:record]))
	}
	return sums
}

// deferStaged returns the blocks of a large transaction that can stay in the staged file until the
// next snapshot, or nil. All other databases wait while an entry is applied. That is all but the
// first one, which each transaction reads.
func (s *stored) deferStaged(size int64) *pages.Deferred {
	if s.stagedSize < snapshotBytes {
		return nil
	}
	count := len(s.stagedSums) / stagedSumSize
	d := &pages.Deferred{
		From: s.staged, First: record + 4, Stride: record, Numbers: make([]uint32, 0, count), Checksums: make([]uint32, 0, count),
	}
	last := binary.BigEndian.Uint32(s.stagedSums)
	for sum := range slices.Chunk(s.stagedSums[stagedSumSize:], stagedSumSize) {
		n := binary.BigEndian.Uint32(sum)
		if n <= last || int64(n) >= size/pages.BlockSize {
			return nil
		}
		last, d.Numbers, d.Checksums = n, append(d.Numbers, n), append(d.Checksums, binary.BigEndian.Uint32(sum[4:]))
	}
	return d
}

// eachStaged writes the staged blocks that aren't deferred. A damaged one becomes a bad block of
// the database, which is healed like any other.
func (s *stored) eachStaged(deferred bool, write pages.WriteFunc) error {
	if s.staged == nil {
		return nil
	}
	sums := s.stagedSums
	if deferred {
		sums = sums[:stagedSumSize]
	}
	for r := readStaged(s.staged, sums); r.more(); {
		n, checksum, good := r.next()
		block := r.record[4:]
		if !good {
			block = nil
		}
		if err := write(n, checksum, block); err != nil {
			return err
		}
	}
	return nil
}
