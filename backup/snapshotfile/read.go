package snapshotfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// File is a snapshot file that was found to be complete and undamaged.
type File struct {
	Snapshot *pb.Snapshot
	// MetadataOnly is set if keys and databases were not saved.
	MetadataOnly bool
	// ID is the same for all copies of a file with data.
	ID        string
	Buckets   []Bucket
	Databases []Database
	Modules   []Module
	Blobs     []*BlobBucket
	Omissions []*pb.Omission
	// Shares is set if some blobs have no content of their own.
	Shares bool
	// LeftBytes is the size of the contents that must be read from Source, which the caller sets.
	LeftBytes uint64
	Source    Source
	// Tail is the position after which the file has nothing but databases, blobs and omissions.
	Tail int64
}

// Bucket is a bucket of keys in a file.
type Bucket struct {
	*pb.Bucket

	Keys  uint64
	Bytes uint64 // of names and values

	start cursor
}

// Database is a database in a file.
type Database struct {
	*pb.Database

	At    int64 // its position in the file
	start cursor
}

// Module is a module or a packed directory in a file.
type Module struct {
	*pb.Module

	start cursor
}

// Open reads and checks a whole file. Its keys, databases and modules are read from it again when
// they are needed.
func Open(from io.ReaderAt, size int64) (*File, error) { return readParts(from, size, false) }

// OpenRest is like Open, for a file whose last parts may have been cut off on purpose. Its last
// database may be incomplete then, and it has no ID.
func OpenRest(from io.ReaderAt, size int64) (*File, error) { return readParts(from, size, true) }

func readParts(from io.ReaderAt, size int64, cut bool) (*File, error) {
	f, rest, err := begin(from, size)
	if err != nil || f.MetadataOnly {
		return f, err
	}
	for rest.cut = cut; !rest.ended(); {
		start := rest
		part, err := rest.next()
		switch {
		case err != nil:
		case part.GetKeys() != nil:
			rest, err = f.addBucket(Bucket{Bucket: part.GetKeys().GetBucket(), start: start})
		case part.GetDatabase() != nil:
			f.Databases = append(f.Databases, Database{part.GetDatabase(), start.at, rest})
			err = rest.skip(part.GetDatabase().GetSizeBytes())
		case part.GetModule() != nil:
			f.Modules = append(f.Modules, Module{part.GetModule(), rest})
			err = rest.skip(part.GetModule().GetSizeBytes())
		case part.GetBlob() != nil:
			if err = f.addBlob(part.GetBlob(), start); err == nil && hasContent(part.GetBlob()) {
				err = rest.skip(uint64(part.GetBlob().GetBlob().GetSizeBytes()))
			}
		case part.GetApp() != nil:
			f.Snapshot.Apps = append(f.Snapshot.Apps, part.GetApp())
		case part.GetOmission() != nil:
			f.Omissions = append(f.Omissions, part.GetOmission())
		case !part.GetEnd():
			err = start.unexpected()
		case rest.at < size:
			err = fmt.Errorf("it has %d more bytes after its end", size-rest.at)
		default:
			f.ID = hex.EncodeToString(rest.sum[:])
			return f, nil
		}
		if err != nil {
			return nil, err
		}
		if part.GetDatabase() == nil && part.GetBlob() == nil && part.GetOmission() == nil {
			f.Tail = rest.at
		}
	}
	return f, nil
}

// ReadMetadata reads and checks only the metadata, at the beginning of a file.
func ReadMetadata(from io.Reader) (*pb.Snapshot, error) {
	head, err := io.ReadAll(io.LimitReader(from, int64(len(magicData)+lengthSize)))
	if err != nil {
		return nil, err
	}
	var more int64
	if length, ok := bytes.CutPrefix(head, []byte(magicData)); ok && len(length) == lengthSize {
		more = min(int64(binary.BigEndian.Uint32(length)), maxPart) + sha256.Size
	} else if bytes.HasPrefix(head, []byte(magicMetadata)) {
		more = maxPart
	}
	rest, err := io.ReadAll(io.LimitReader(from, more))
	if err != nil {
		return nil, err
	}
	f, _, err := begin(bytes.NewReader(append(head, rest...)), int64(len(head)+len(rest)))
	if err != nil {
		return nil, err
	}
	return f.Snapshot, nil
}

// begin returns a file with its metadata, and the position after it.
func begin(from io.ReaderAt, size int64) (*File, cursor, error) {
	c := cursor{from: from, size: size}
	line, err := c.read(min(size, int64(len(magicData))))
	switch first := string(line); {
	case err != nil:
		return nil, c, err
	case size == 0:
		return nil, c, errors.New("it is empty")
	case first == magicMetadata:
		s, err := c.onlyMetadata()
		if err != nil {
			return nil, c, err
		}
		return &File{Snapshot: s, MetadataOnly: true}, c, nil
	case bytes.HasPrefix(line, []byte{0x1f, 0x8b}):
		return nil, c, errors.New("it is compressed; unpack it with gunzip")
	case first != magicData && strings.HasPrefix(first, magic) && strings.HasSuffix(first, "\n"):
		return nil, c, fmt.Errorf("it has format %q, which needs a later version of wasmatrix", first[len(magic):len(first)-1])
	case first != magicData:
		return nil, c, errors.New("it was not written by `wasmatrix operator snapshot save`")
	}
	start := c
	part, err := c.next()
	if err == nil && part.GetMetadata() == nil {
		err = start.unexpected()
	}
	return &File{Snapshot: part.GetMetadata()}, c, err
}

func (f *File) addBucket(b Bucket) (cursor, error) {
	rest := b.start
	for r, err := range rest.ranges() {
		if err != nil {
			return rest, err
		}
		for _, k := range r.GetKeys() {
			b.Keys++
			b.Bytes += uint64(len(k.GetKey()) + len(k.GetValue()))
		}
	}
	f.Buckets = append(f.Buckets, b)
	return rest, nil
}

// Ranges returns the keys of the bucket. An error is the last element.
func (b Bucket) Ranges() iter.Seq2[*pb.KeyRange, error] { return b.start.ranges() }

// Content returns the SQLite file in pieces. An error is the last element.
func (d Database) Content() iter.Seq2[[]byte, error] { return d.start.content(d.GetSizeBytes()) }

// Content returns the module in pieces. An error is the last element.
func (m Module) Content() iter.Seq2[[]byte, error] { return m.start.content(m.GetSizeBytes()) }

// cursor is a position in a file. A copy reads the same parts again.
type cursor struct {
	from io.ReaderAt
	size int64
	at   int64
	sum  checksum // of the previous part
	cut  bool     // the file may end after any part
}

func (c *cursor) ended() bool { return c.cut && c.at == c.size }

func (c *cursor) read(n int64) ([]byte, error) {
	if n > c.size-c.at {
		return nil, fmt.Errorf("it is truncated after %d bytes, or damaged", c.size)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(io.NewSectionReader(c.from, c.at, n), b); err != nil {
		return nil, err
	}
	c.at += n
	return b, nil
}

// onlyMetadata reads the rest of a file of format 1.
func (c *cursor) onlyMetadata() (*pb.Snapshot, error) {
	if c.size > maxPart {
		return nil, fmt.Errorf("it has %d bytes; the maximum is %d", c.size, maxPart)
	}
	rest, err := c.read(max(c.size-c.at, sha256.Size))
	if err != nil {
		return nil, err
	}
	want, body := rest[:sha256.Size], rest[sha256.Size:]
	if sum := sha256.Sum256(body); sum != checksum(want) {
		return nil, fmt.Errorf("it is damaged or truncated: its checksum is %x, expected %x", sum, want)
	}
	s := &pb.Snapshot{}
	return s, proto.Unmarshal(body, s)
}

func (c *cursor) next() (*pb.SnapshotPart, error) {
	start := c.at
	length, err := c.read(lengthSize)
	if err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(length))
	if n > maxPart {
		return nil, fmt.Errorf("it is damaged at byte %d", start)
	}
	rest, err := c.read(n + sha256.Size)
	if err != nil {
		return nil, err
	}
	if c.sum = chain(c.sum, length, rest[:n]); c.sum != checksum(rest[n:]) {
		return nil, fmt.Errorf("it is damaged between the bytes %d and %d", start, c.at)
	}
	part := &pb.SnapshotPart{}
	return part, proto.Unmarshal(rest[:n], part)
}

func (c *cursor) unexpected() error {
	return fmt.Errorf("it has an unexpected part near byte %d; a later version of wasmatrix may have written it", c.at)
}

// ranges reads the keys of one bucket.
func (c *cursor) ranges() iter.Seq2[*pb.KeyRange, error] {
	return func(yield func(*pb.KeyRange, error) bool) {
		for {
			part, err := c.next()
			if err == nil && part.GetKeys() == nil {
				err = c.unexpected()
			}
			if !yield(part.GetKeys(), err) || err != nil || part.GetKeys().GetLast() {
				return
			}
		}
	}
}

// skip checks content of this size.
func (c *cursor) skip(size uint64) error {
	for _, err := range c.content(size) {
		if err != nil {
			return err
		}
	}
	return nil
}

// content reads a database, a module or a blob of this size.
func (c *cursor) content(size uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for size > 0 && !c.ended() {
			part, err := c.next()
			n := uint64(len(part.GetContent()))
			if err == nil && (n == 0 || n > size) {
				err = c.unexpected()
			}
			if !yield(part.GetContent(), err) || err != nil {
				return
			}
			size -= n
		}
	}
}
