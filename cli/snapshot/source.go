package snapshot

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Source says where a snapshot comes from.
type Source struct {
	// Name is a file, "-" for standard input, or the URL of a continuous backup.
	Name string
	// Key is the value of [KeyFlag]. It is only read if the snapshot is encrypted.
	Key string
	// At is the moment to return to; zero for the newest one.
	At time.Time
	// BucketAt is the text of [BucketAtFlag], and given is when the user gave it.
	BucketAt string
	given    time.Time
	// Complete and Blobs are those of [backup.Query].
	Complete bool
	Blobs    func(providerID, bucket string) bool
	// Incomplete is told if a backup lacks a part of that moment. It may refuse it.
	Incomplete func(advice string) error
	// If Database is set, the stream may leave out everything else.
	Database *pb.Database
	// Endpoint and Region say where a bucket is. Empty for those of the usual variables.
	Endpoint, Region string
	// Scratch is a directory that reading a backup may replace and delete. Empty for a temporary
	// one.
	Scratch string

	once, noContents bool // see [backup.Query]
	// keys is set if Key is needed several times, because it may name a pipe.
	keys func() ([]age.Identity, error)
}

func (s Source) identities() ([]age.Identity, error) {
	if s.keys != nil {
		return s.keys()
	}
	return Identities(s.Key)
}

// SourceOf returns a source with the values of [SourceFlags] and [TimeFlag], if the command has
// them.
func SourceOf(c *cli.Context, name string) Source {
	at, _ := c.Value("to").(time.Time)
	return Source{
		Name: name, Key: c.String("backup-key"), At: at, Complete: c.Bool("complete"), Endpoint: c.String("s3-endpoint"),
		BucketAt: c.String("bucket-at"), given: time.Now(), Region: c.String("s3-region"), Incomplete: func(advice string) error {
			_, err := fmt.Fprintln(c.App.ErrWriter, "note:", advice)
			return err
		},
	}
}

// ageMagic begins a file that age has encrypted, unless that has the form of text.
const ageMagic = "age-encryption.org/"

// Open returns the unencrypted snapshot file of a source. It doesn't check the content.
func Open(ctx context.Context, s Source) (io.ReadCloser, error) {
	if s.isBackup() {
		return streamBackup(ctx, s)
	}
	if !s.At.IsZero() || s.BucketAt != "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s has only the moment at which it was saved; leave out the time", s.Name)
	}
	file, size, err := localfile.Open(s.Name)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the snapshot: %w", err)
	}
	content, err := decrypted(io.NewSectionReader(file, 0, size), s)
	if err != nil {
		return nil, errors.Join(rpc.Errorf(rpc.InvalidRequest, "open %s: %w", s.Name, err), file.Close())
	}
	if whole, ok := content.(*io.SectionReader); ok {
		return Stored{whole, file}, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{content, file}, nil
}

// Stored is a stream that can also be read at any place.
type Stored struct {
	*io.SectionReader
	io.Closer
}

// decrypted returns what an encrypted file contains. It returns other files as they are.
func decrypted(file *io.SectionReader, s Source) (content io.Reader, _ error) {
	head, _ := bufio.NewReader(io.NewSectionReader(file, 0, file.Size())).Peek(len(armor.Header)) // the next reader gets the error
	armored := string(head) == armor.Header
	if !armored && !bytes.HasPrefix(head, []byte(ageMagic)) {
		return file, nil
	}
	keys, err := s.identities()
	if err != nil {
		return nil, err
	}
	if armored {
		content, err = age.Decrypt(armor.NewReader(file), keys...)
	} else {
		var plain io.ReaderAt
		var size int64
		plain, size, err = age.DecryptReaderAt(file, file.Size(), keys...)
		content = io.NewSectionReader(deciphered{plain}, 0, size)
	}
	switch wrong, ok := errors.AsType[*age.NoIdentityMatchError](err); {
	case ok && slices.Contains(wrong.StanzaTypes, "scrypt"):
		return nil, errors.New("it is encrypted with a passphrase; decrypt it with `age -d` first")
	case ok:
		return nil, errors.New("it was encrypted for another key than that of --backup-key; use the key of this snapshot")
	case err != nil:
		return nil, errors.New("it is damaged or truncated: " + err.Error())
	}
	return content, nil
}

// OpenFile opens a source and checks all checksums.
func OpenFile(ctx context.Context, s Source) (*snapshotfile.File, Stored, error) {
	s.keys = sync.OnceValues(s.identities)
	content, err := openStored(ctx, s)
	if err != nil {
		return nil, content, err
	}
	f, err := snapshotfile.Open(content, content.Size())
	if err != nil {
		return nil, content, errors.Join(invalid(s, err), content.Close())
	}
	if s.isBackup() {
		f.Source = s.Contents()
	}
	return f, content, nil
}

// openStored opens a source. It copies a stream to a temporary file first.
func openStored(ctx context.Context, s Source) (Stored, error) {
	if s.isBackup() {
		content, _, err := storeBackup(ctx, s)
		return content, err
	}
	stream, err := Open(ctx, s)
	if content, ok := stream.(Stored); ok || err != nil {
		return content, err
	}
	defer stream.Close()
	content, err := spool(stream)
	if err != nil {
		return content, rpc.Errorf(rpc.InvalidRequest, "read %s: %w", s.Name, err)
	}
	return content, nil
}

func spool(stream io.Reader) (Stored, error) {
	file, err := localfile.Temporary(os.TempDir())
	if err != nil {
		return Stored{}, err
	}
	size, err := io.Copy(file, stream)
	if err != nil {
		return Stored{}, errors.Join(err, file.Close())
	}
	return Stored{io.NewSectionReader(file, 0, size), file}, nil
}

func invalid(s Source, why error) error {
	return rpc.Errorf(rpc.InvalidRequest, "%s is not a valid snapshot: %w", s.Name, why)
}

// OpenMetadata is like [Open], and also returns the metadata, which must be from a cluster with
// authentication.
func OpenMetadata(ctx context.Context, s Source) (*pb.Metadata, io.ReadCloser, error) {
	stream, err := Open(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	var head bytes.Buffer
	saved, err := snapshotfile.ReadMetadata(io.TeeReader(stream, &head))
	switch {
	case err != nil:
		err = invalid(s, err)
	case saved.GetMetadata().GetSecurity() == nil:
		err = rpc.Errorf(rpc.InvalidRequest, "%s is from a cluster without authentication", s.Name)
	default:
		return saved.GetMetadata(), struct {
			io.Reader
			io.Closer
		}{io.MultiReader(&head, stream), stream}, nil
	}
	_ = stream.Close() // it was only read
	return nil, nil, err
}

// SavedDatabase is the SQLite file of a database in a snapshot.
type SavedDatabase struct {
	*io.SectionReader
	io.Closer

	Database *pb.Database // with its owner
	TakenAt  time.Time
}

// OpenDatabase returns one database of a source. It checks the checksums, but not the database.
func OpenDatabase(ctx context.Context, s Source, providerID, name string) (*SavedDatabase, error) {
	s.Database = &pb.Database{ProviderId: providerID, Name: name}
	f, content, err := OpenFile(ctx, s)
	if err != nil {
		return nil, err
	}
	wanted, others := restore.DatasetOfDatabase(s.Database), map[restore.Dataset]bool{}
	for _, d := range f.Databases {
		if others[restore.DatasetOfDatabase(d.Database)] = true; !others[wanted] {
			continue
		}
		file, err := d.Reader()
		if err != nil {
			return nil, errors.Join(invalid(s, err), content.Close())
		}
		return &SavedDatabase{file, content, d.Database, f.Snapshot.GetTakenAt().AsTime()}, nil
	}
	_ = content.Close() // it was only read
	for _, o := range f.Omissions {
		if o.GetWhat() == wanted.String() {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s lacks %s, which could not be saved: %s; use an earlier snapshot",
				s.Name, wanted, o.GetWhy())
		}
	}
	has := "it has no databases"
	if s.isBackup() { // the others were not read
		has = "it didn't exist at that time; `wasmatrix operator snapshot inspect` lists those that did"
	} else if len(others) > 0 {
		has = "it has " + strings.ReplaceAll(restore.ListDatasets(others), "database ", "")
	}
	return nil, rpc.Errorf(rpc.InvalidRequest, "%s has no %s; %s", s.Name, wanted, has)
}
