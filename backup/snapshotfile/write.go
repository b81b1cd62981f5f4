package snapshotfile

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	magic         = "wasmatrix-snapshot-"
	magicMetadata = magic + "1\n"
	magicData     = magic + "2\n"

	lengthSize = 4
	// maxPart is the maximum size of one gRPC message.
	maxPart = 64 << 20
)

type checksum = [sha256.Size]byte

// WriteMetadata writes a whole file without apps, keys and databases. All versions can read it.
func WriteMetadata(w io.Writer, s *pb.Snapshot) error {
	body, err := proto.Marshal(WithoutApps(s))
	if err != nil {
		return fmt.Errorf("encode the snapshot: %w", err)
	}
	sum := sha256.Sum256(body)
	_, err = w.Write(slices.Concat([]byte(magicMetadata), sum[:], body))
	return err
}

// Writer writes a file with apps, keys and databases. The file is complete after [Writer.End].
type Writer struct {
	to     io.Writer
	sum    checksum // of the previous part
	buffer []byte
}

// NewWriter begins a file with the metadata and the apps. The [Modules] of the apps should follow.
func NewWriter(to io.Writer, s *pb.Snapshot) (*Writer, error) {
	if _, err := io.WriteString(to, magicData); err != nil {
		return nil, err
	}
	w := &Writer{to: to}
	if err := w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Metadata{Metadata: WithoutApps(s)}}); err != nil {
		return nil, err
	}
	for _, app := range s.GetApps() {
		if err := w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_App{App: app}}); err != nil {
			return nil, fmt.Errorf("save app %s: %w", app.GetName(), err)
		}
	}
	return w, nil
}

// Keys adds the next range of keys.
func (w *Writer) Keys(r *pb.KeyRange) error {
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Keys{Keys: r}})
}

// Database begins a database. Exactly size bytes must follow through [Writer.Write]. The owner may
// be empty.
func (w *Writer) Database(providerID, name, owner string, size uint64) error {
	d := &pb.Database{ProviderId: providerID, Name: name, Owner: owner, SizeBytes: size}
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Database{Database: d}})
}

// Module is like [Writer.Database], for a module or a packed directory.
func (w *Writer) Module(hash string, size uint64) error {
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Module{Module: &pb.Module{ModuleHash: hash, SizeBytes: size}}})
}

// Omit records that the file lacks something, such as "database sql/shop", and why.
func (w *Writer) Omit(what, why string) error {
	o := &pb.Omission{What: what, Why: strings.ToValidUTF8(why, "\uFFFD")}
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Omission{Omission: o}})
}

// Write adds to the content of a database, a module or a blob.
func (w *Writer) Write(content []byte) (int, error) {
	if len(content) == 0 {
		return 0, nil
	}
	if err := w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Content{Content: content}}); err != nil {
		return 0, err
	}
	return len(content), nil
}

// End completes the file.
func (w *Writer) End() error {
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_End{End: true}})
}

func (w *Writer) write(part *pb.SnapshotPart) error {
	size := proto.Size(part)
	if size > maxPart {
		return fmt.Errorf("a part of the snapshot has %d bytes; the maximum is %d", size, maxPart)
	}
	framed, err := proto.MarshalOptions{}.MarshalAppend(binary.BigEndian.AppendUint32(w.buffer[:0], uint32(size)), part)
	if err != nil {
		return fmt.Errorf("encode the snapshot: %w", err)
	}
	w.sum = chain(w.sum, framed[:lengthSize], framed[lengthSize:])
	w.buffer = append(framed, w.sum[:]...) //nolint:gocritic // framed is the buffer
	_, err = w.to.Write(w.buffer)
	return err
}

// chain returns the checksum of a part.
func chain(previous checksum, length, message []byte) (sum checksum) {
	h := sha256.New()
	h.Write(previous[:])
	h.Write(length)
	h.Write(message)
	h.Sum(sum[:0])
	return sum
}
