package history

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// segmentBytes is the size of the records at which a segment is written.
	segmentBytes = 1 << 20
	// mostBytes is more than any part of a segment or a piece has.
	mostBytes = 16 << 20
)

// segmentHead has the description of a segment. Its records follow in the file as one block of S2.
var segmentHead = atomicfile.Envelope{Magic: "wmhist\x01", Limit: mostBytes}

// thinnedHead takes its place if the segment has cutoffs, which earlier versions would overlook.
var thinnedHead = atomicfile.Envelope{Magic: "wmhist\x02", Limit: mostBytes}

var errDamaged = atomicfile.ErrDamaged

// segment is a part of the history in a file.
type segment struct {
	*pb.HistorySegment

	bytes int64
}

func rangeOf(s *pb.HistorySegment) Range { return Range{s.GetAfter(), s.GetLast()} }

func fileName(s *pb.HistorySegment) string {
	return fmt.Sprintf("%020d-%020d.history", s.GetAfter(), s.GetLast())
}

// draft is a segment that still gets changes.
type draft struct {
	about   *pb.HistorySegment
	records records
	notable map[notableKind]int // positions in about
	sizes   map[string]int      // of the records that thinning may remove, by app
}

type notableKind struct {
	Key

	lost, continued bool
}

func newDraft(after uint64, since int64) *draft {
	return &draft{
		about:   &pb.HistorySegment{After: after, Last: after, Since: since, Newest: since, Cutoffs: cutoffs{}},
		notable: map[notableKind]int{}, sizes: map[string]int{},
	}
}

func (d *draft) add(c *pb.DatabaseChange) (err error) {
	if d.about.GetLast() == 0 { // nothing has ever been before it
		d.about.Since = c.GetTime()
	}
	if len(d.records) == 0 {
		d.about.Oldest, d.about.Newest = c.GetTime(), c.GetTime()
	}
	before, app := len(d.records), keyOf(c).app()
	if d.records, err = d.records.append(c); err != nil {
		return err
	}
	if !namesOwner(c) || !c.GetCommit().GetLost() {
		d.sizes[app] += len(d.records) - before
	}
	d.about.Last = c.GetIndex()
	d.about.Oldest, d.about.Newest = min(d.about.GetOldest(), c.GetTime()), max(d.about.GetNewest(), c.GetTime())
	commit := c.GetCommit()
	kind := notableKind{keyOf(c), commit.GetLost(), beganBy(commit, max(d.about.GetAfter(), d.about.GetCutoffs()[app].GetIndex()))}
	if commit != nil && (kind.lost || kind.continued || commit.GetSize() == 0) {
		if _, known := d.notable[kind]; !known {
			d.notable[kind], d.about.Notable = len(d.about.GetNotable()), append(d.about.Notable, nil)
		}
		d.about.Notable[d.notable[kind]] = &pb.DatabaseChange{
			Index: c.GetIndex(), Time: c.GetTime(), ProviderId: c.GetProviderId(), Name: c.GetName(), Commit: commit,
		}
	}
	return nil
}

// beganBy reports whether a commit has pieces in an entry or before it.
func beganBy(commit *pb.ChangeCommit, index uint64) bool {
	return commit.GetBegan() != 0 && commit.GetBegan() <= index
}

// encode returns the content of the segment's file.
func (d *draft) encode() ([]byte, error) {
	body := s2.Encode(nil, d.records)
	d.about.Checksum = atomicfile.Checksum(0, body)
	d.about.Shares, d.about.Measured = d.shares(), true
	head := segmentHead
	for _, c := range d.about.GetCutoffs() {
		head, d.about.Newest = thinnedHead, max(d.about.GetNewest(), c.GetTime())
	}
	about, err := proto.Marshal(d.about)
	return append(head.Seal(about), body...), err
}

// readAbout reads the description at the beginning of a segment.
func readAbout(from io.Reader) (*pb.HistorySegment, error) {
	about := &pb.HistorySegment{}
	magic, err := io.ReadAll(io.LimitReader(from, int64(len(thinnedHead.Magic))))
	if err != nil {
		return nil, err
	}
	head := segmentHead
	if string(magic) == thinnedHead.Magic {
		head = thinnedHead
	}
	raw, err := head.Open(io.MultiReader(bytes.NewReader(magic), from))
	if err == nil && proto.Unmarshal(raw, about) != nil {
		err = errDamaged
	}
	return about, err
}

// openSegment reads the description in a file.
func openSegment(path string) (*segment, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	about, err := readAbout(file)
	if err == nil && fileName(about) != info.Name() {
		err = errDamaged
	}
	return &segment{about, info.Size()}, err
}

// decodeSegment checks and decodes the content of a file.
func decodeSegment(raw []byte) (*pb.HistorySegment, records, error) {
	from := bytes.NewBuffer(raw)
	about, err := readAbout(from)
	if err != nil {
		return nil, nil, err
	}
	if atomicfile.Checksum(0, from.Bytes()) != about.GetChecksum() {
		return nil, nil, errDamaged
	}
	all, err := decompress(nil, from.Bytes())
	return about, all, err
}

// decompress decodes a block of S2, into a buffer if that is large enough.
func decompress(buffer, block []byte) ([]byte, error) {
	if size, err := s2.DecodedLen(block); err != nil || size > mostBytes {
		return nil, errDamaged
	}
	plain, err := s2.Decode(buffer[:cap(buffer)], block)
	if err != nil {
		return nil, errDamaged
	}
	return plain, nil
}
