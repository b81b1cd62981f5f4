package logbook

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An open segment is a row of envelopes with batches. A sealed one has two envelopes: the checksums
// of its request ids, and its batches, compressed with S2. A batch is a [pb.LogSource] and its
// entries, each after its length.
var envelope = atomicfile.Envelope{Magic: "wmlog1", Limit: 256 << 20}

const openName, sealedName = "%012d.open", "%012d-%d-%d.s2"

// segment describes a file with entries.
type segment struct {
	dir      string
	number   int64
	from, to int64 // the times of its entries, in Unix nanoseconds; any time for an open one
	size     int64
}

// batch holds stored entries of one source.
type batch struct {
	source  *pb.LogSource
	entries []byte
}

func openSegment(dir string, number int64) segment {
	return segment{dir: dir, number: number, to: math.MaxInt64}
}

func segmentNamed(dir, name string) (_ segment, ok bool) {
	s := openSegment(dir, 0)
	_, _ = fmt.Sscanf(name, sealedName, &s.number, &s.from, &s.to) // the name of an open one has only the number
	return s, filepath.Base(s.path()) == name
}

func (s segment) isOpen() bool { return s.to == math.MaxInt64 }

func (s segment) path() string {
	if s.isOpen() {
		return filepath.Join(s.dir, fmt.Sprintf(openName, s.number))
	}
	return filepath.Join(s.dir, fmt.Sprintf(sealedName, s.number, s.from, s.to))
}

// buffers holds the memory for working on one segment.
type buffers struct{ file, content, lower []byte }

var spareBuffers = sync.Pool{New: func() any { return new(buffers) }}

func (b batch) append(to []byte) []byte {
	source, _ := proto.Marshal(b.source) // its fields have come in messages
	return protowire.AppendBytes(protowire.AppendBytes(to, source), b.entries)
}

// batches returns the encoded source and the entries of each batch.
func batches(content []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(source, entries []byte) bool) {
		for len(content) > 0 {
			source, rest := cutField(content)
			some, rest := cutField(rest)
			if content = rest; !yield(source, some) {
				return
			}
		}
	}
}

func (s segment) append(all []batch) (written int64, _ error) {
	f, err := os.OpenFile(s.path(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	with := spareBuffers.Get().(*buffers)
	defer spareBuffers.Put(with)
	with.content = with.content[:0]
	for _, b := range all {
		with.content = b.append(with.content)
	}
	n, err := f.WriteAt(envelope.Seal(with.content), s.size)
	return int64(n), errors.Join(err, f.Close())
}

// seal writes the sealed form of an open segment.
func (s segment) seal() (segment, error) {
	with := spareBuffers.Get().(*buffers)
	defer spareBuffers.Put(with)
	content, err := s.read(with, "")
	if err != nil {
		content = s.damage(time.Now(), err)
	}
	sealed := segment{dir: s.dir, number: s.number, from: math.MaxInt64}
	var index, previous []byte
	for _, some := range batches(content) {
		for _, e := range entries(some) {
			sealed.from, sealed.to = min(sealed.from, e.time()), max(sealed.to, e.time())
			if id, _ := cutField(e[fixedSize:]); len(id) > 0 && !bytes.Equal(id, previous) {
				index, previous = appendID(index, id), id
			}
		}
	}
	with.file = s2.Encode(with.file[:cap(with.file)], content)
	file := append(envelope.Seal(index), envelope.Seal(with.file)...)
	sealed.size = int64(len(file))
	if err := os.MkdirAll(s.dir, 0o700); err != nil { // people delete logs by hand
		return s, err
	}
	return sealed, atomicfile.Write(sealed.path(), file)
}

func appendID(index, id []byte) []byte {
	return binary.LittleEndian.AppendUint32(index, atomicfile.Checksum(0, id))
}

// read returns the batches of a segment. It may return none if a request id is not among them.
func (s segment) read(with *buffers, requestID string) ([]byte, error) {
	f, err := os.Open(s.path())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if requestID != "" && !s.isOpen() {
		if index, err := envelope.Open(f); err != nil || !bytes.Contains(index, appendID(nil, []byte(requestID))) {
			return nil, err
		}
	}
	with.file = slices.Grow(with.file[:0], int(s.size))[:s.size]
	if _, err := f.ReadAt(with.file, 0); err != nil {
		return nil, err
	}
	if s.isOpen() {
		return s.unwrap(with, f)
	}
	body := envelope.Body(with.file[envelope.Record(with.file):])
	if body == nil {
		return nil, atomicfile.ErrDamaged
	}
	with.content, err = s2.Decode(with.content[:cap(with.content)], body)
	return with.content, err
}

// unwrap returns the batches of an open segment that are intact, and a gap if others aren't.
func (s segment) unwrap(with *buffers, f *os.File) ([]byte, error) {
	intact := true
	with.content = with.content[:0]
	for part := range atomicfile.Scan(with.file, 0, envelope) {
		with.content, intact = append(with.content, envelope.Body(with.file[part.From:])...), intact && part.Intact
	}
	info, err := f.Stat()
	if err != nil || intact {
		return with.content, err
	}
	return append(with.content, s.damage(info.ModTime(), atomicfile.ErrDamaged)...), nil
}

// damage returns a batch that stands for what can't be read.
func (s segment) damage(at time.Time, err error) []byte {
	return batch{entries: gapAt(at, "some earlier entries are lost: read segment %d: %v", s.number, err).append(nil,
		nil)}.append(nil)
}
