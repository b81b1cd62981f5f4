package history

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Key identifies a database.
type Key struct{ Provider, Name string }

func keyOf(c *pb.DatabaseChange) Key { return Key{c.GetProviderId(), c.GetName()} }

// app returns the app after which a database is named.
func (k Key) app() string { return fact.AppOf(k.Name) }

// records is a sequence of changes. Each begins with its index and its length, as varints, so that
// readers can skip it.
type records []byte

func (r records) append(c *pb.DatabaseChange) (records, error) {
	size := proto.Size(c)
	head := binary.AppendUvarint(binary.AppendUvarint(r, c.GetIndex()), uint64(size))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(head, c)
}

// each passes on the changes in a range.
func (r records) each(in Range, use func(*pb.DatabaseChange) error) error {
	for len(r) > 0 {
		index, first := binary.Uvarint(r)
		size, second := binary.Uvarint(r[max(first, 0):])
		if first <= 0 || second <= 0 || size > uint64(len(r)-first-second) {
			return errDelta
		}
		raw := r[first+second:][:size]
		if r = r[first+second:][size:]; index <= in.After || index > in.Last {
			continue
		}
		c := &pb.DatabaseChange{}
		if proto.Unmarshal(raw, c) != nil {
			return errDelta
		}
		if err := use(c); err != nil {
			return err
		}
	}
	return nil
}

// Range is the entries of Raft's log with an index above After, up to Last.
type Range struct{ After, Last uint64 }

// overlap returns the entries that are in both ranges, and reports whether there are any.
func (r Range) overlap(other Range) (Range, bool) {
	both := Range{max(r.After, other.After), min(r.Last, other.Last)}
	return both, both.After < both.Last
}
