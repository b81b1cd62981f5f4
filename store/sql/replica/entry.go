package replica

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// record is the size of a block in an entry, with its number.
const record = 4 + pages.BlockSize

// records has room for the blocks of an entry.
type records [entryBlocks * record]byte

var spareRecords = sync.Pool{New: func() any { return new(records) }}

// encodeEntry returns an entry with some blocks of a transaction. They are compressed, because the
// first block changes every time and is mostly empty.
func encodeEntry(e *pb.DatabaseEntry, changes *pages.Changes, numbers []uint32) ([]byte, error) {
	plain := spareRecords.Get().(*records) //nolint:forcetypeassert // the pool has nothing else
	defer spareRecords.Put(plain)
	for at, n := range numbers {
		to := plain[at*record:][:record]
		binary.BigEndian.PutUint32(to, n)
		if err := changes.ReadBlock(n, 0, to[4:]); err != nil {
			return nil, err
		}
	}
	e.Blocks = s2.Encode(nil, plain[:len(numbers)*record])
	return proto.Marshal(e)
}

// decodeEntry returns an entry whose blocks are uncompressed in plain, or nil if it is damaged.
func decodeEntry(raw []byte, plain *records) *pb.DatabaseEntry {
	e := &pb.DatabaseEntry{}
	if proto.Unmarshal(raw, e) != nil || e.GetCommit().GetSize() < 0 || (key{e.GetProviderId(), e.GetName()}).validate() != nil {
		return nil
	}
	size, err := s2.DecodedLen(e.GetBlocks())
	if err != nil || size > len(plain) || size%record != 0 {
		return nil
	}
	if e.Blocks, err = s2.Decode(plain[:], e.GetBlocks()); err != nil {
		return nil
	}
	return e
}

var errMalformed = errors.New("the leader has received a malformed transaction")

// receiveEntry adds the blocks of another node's entry to a transaction. It returns the commit if
// the entry is the last one.
func receiveEntry(raw []byte, to *pages.Changes) (*pb.DatabaseCommit, error) {
	plain := spareRecords.Get().(*records) //nolint:forcetypeassert // the pool has nothing else
	defer spareRecords.Put(plain)
	e := decodeEntry(raw, plain)
	if e == nil {
		return nil, errMalformed
	}
	for b := range slices.Chunk(e.GetBlocks(), record) {
		if _, err := to.WriteAt(b[4:], int64(binary.BigEndian.Uint32(b))*pages.BlockSize); err != nil {
			return nil, err
		}
	}
	commit := e.GetCommit()
	if commit == nil {
		return nil, nil
	}
	if commit.GetSize() == 0 || to.Size()-pages.BlockSize >= commit.GetSize() {
		return nil, errMalformed
	}
	to.Truncate(commit.GetSize())
	return commit, nil
}
