package snapshot

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// EndpointFlag returns the flag for [Source.Endpoint].
func EndpointFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "s3-endpoint", DefaultText: "$AWS_ENDPOINT_URL, else Amazon's", EnvVars: flags.Env("s3-endpoint"),
		Usage: "`URL` of the S3 service",
	}
}

// RegionFlag returns the flag for [Source.Region].
func RegionFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "s3-region", DefaultText: "from $AWS_REGION", EnvVars: flags.Env("s3-region"),
		Usage: "`NAME` of the S3 bucket's region",
	}
}

// BucketAtFlag returns the flag for [Source.BucketAt].
func BucketAtFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "bucket-at", DefaultText: "its present state", EnvVars: flags.Env("bucket-at"),
		Usage: "read the backup's versioned bucket as it was at this `TIME`, before objects were deleted or overwritten",
	}
}

// SourceFlags returns the flags that open a snapshot or a backup, followed by others.
func SourceFlags(others ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{KeyFlag(), EndpointFlag(), RegionFlag(), BucketAtFlag()}, others...)
}

// TimeFlag returns the flag for [Source.At].
func TimeFlag() cli.Flag {
	return &cli.GenericFlag{
		Name: "to", Value: flags.Moment(), DefaultText: "its newest state",
		Usage: "for a backup URL, use the state at this `TIME`, such as 2006-01-02T15:04:05Z, or 5m (ago)",
	}
}

// CompleteFlag returns the flag for [Source.Complete].
func CompleteFlag() cli.Flag {
	return &cli.BoolFlag{
		Name: "complete", Usage: "if the backup is missing blobs or keys for that time, go back to its last complete restore point",
	}
}

// IncompleteFlag returns the flag for [Accept].
func IncompleteFlag() cli.Flag {
	return &cli.BoolFlag{Name: "incomplete", Usage: "accept a backup or a snapshot that lacks blobs or keys of that time"}
}

// Accept returns an error unless the user wants data that lacks something.
func Accept(c *cli.Context, lack string) error {
	if !c.Bool("incomplete") {
		return rpc.Errorf(rpc.InvalidRequest, "%s; --incomplete restores the available data", lack)
	}
	output.IO{Err: c.App.ErrWriter}.Note("%s", lack)
	return nil
}

// Storage returns the address of the source's backup, with the credentials in the usual variables.
func (s Source) Storage() *pb.BackupStorage {
	at := &pb.BackupStorage{Url: strings.TrimSpace(s.Name)}
	clean := func(value string) string { return strings.Trim(value, " \t\r\n\"'\uFEFF") } // as in files with variables
	env := func(name string) string { return clean(os.Getenv(name)) }
	if strings.HasPrefix(strings.ToLower(at.Url), "s3:") {
		at.Endpoint = cmp.Or(clean(s.Endpoint), env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL"))
		at.Region = cmp.Or(clean(s.Region), env("AWS_REGION"), env("AWS_DEFAULT_REGION"))
		at.AccessKeyId, at.SecretAccessKey = env("AWS_ACCESS_KEY_ID"), env("AWS_SECRET_ACCESS_KEY")
		at.SessionToken = env("AWS_SESSION_TOKEN")
	}
	return at
}

func (s Source) isBackup() bool { return store.IsURL(s.Name) }

// query returns the query for the source's backup. It checks what it can without the storage.
func (s Source) query() (q backup.Query, err error) {
	q = backup.Query{
		Storage: s.Storage(), At: s.At, Database: s.Database, Complete: s.Complete, Blobs: s.Blobs, Once: s.once,
		NoContents: s.noContents,
	}
	if _, err := store.Open(q.Storage); err != nil {
		return q, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if s.BucketAt != "" {
		if q.BucketAt, err = moment.Parse(s.BucketAt, s.given); err != nil {
			return q, rpc.Errorf(rpc.InvalidRequest, "--bucket-at %q: %w", s.BucketAt, err)
		}
	}
	if q.Keys, err = s.identities(); err != nil {
		return q, rpc.Errorf(rpc.InvalidRequest, "open %s: %w", s.Name, err)
	}
	for _, at := range []time.Time{s.At, q.BucketAt} {
		if time.Until(at) > time.Minute { // clocks differ a little
			return q, rpc.Errorf(rpc.InvalidRequest, "%s is in the future; check the time and its zone", at.Format(time.RFC3339))
		}
	}
	return q, nil
}

// readBackup writes the source's backup as a snapshot file.
func readBackup(ctx context.Context, s Source, to io.Writer) (result backup.Result, _ error) {
	q, err := s.query()
	if err != nil {
		return result, err
	}
	if q.Dir = s.Scratch; q.Dir == "" {
		q.Dir, err = os.MkdirTemp("", "wasmatrix-backup-")
	} else if err = os.RemoveAll(q.Dir); err == nil {
		err = os.Mkdir(q.Dir, 0o700)
	}
	if err != nil {
		return result, localfile.Explain(err)
	}
	result, err = backup.Read(ctx, q, to)
	if err = errors.Join(err, os.RemoveAll(q.Dir)); backup.IsBroken(err) {
		return result, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	} else if err != nil { // not wrapped: a timeout of the storage is none of the cluster
		return result, rpc.Errorf(rpc.InvalidRequest, "%s", err.Error())
	}
	if result.Lacks == "" || s.Incomplete == nil {
		return result, nil
	}
	choice := "it has no earlier complete moment"
	if !result.Complete.IsZero() {
		choice = fmt.Sprintf("its last complete moment is %s, which is %s earlier; give that time to restore it instead",
			result.Complete.UTC().Format(time.RFC3339Nano), result.At.Sub(result.Complete).Round(time.Millisecond))
	}
	return result, s.Incomplete(fmt.Sprintf("rows in the backup may name what it doesn't have, because %s; %s", result.Lacks,
		choice))
}

// storeBackup copies the source's backup to a temporary file.
func storeBackup(ctx context.Context, s Source) (Stored, backup.Result, error) {
	ctx, release := exit.UntilEnded(ctx) // the temporary directory has unencrypted keys
	defer release()
	file, err := localfile.Temporary(os.TempDir())
	if err != nil {
		return Stored{}, backup.Result{}, localfile.Explain(err)
	}
	result, err := readBackup(ctx, s, file)
	size, errSize := file.Seek(0, io.SeekCurrent)
	if ended := exit.Of(ctx); ended != nil {
		err = ended
	}
	if err = cmp.Or(err, errSize); err != nil {
		_ = file.Close() // it has no name, and is incomplete
		return Stored{}, result, err
	}
	return Stored{io.NewSectionReader(file, 0, size), file}, result, nil
}

// streamBackup returns the source's backup when it has been replayed.
func streamBackup(ctx context.Context, s Source) (io.ReadCloser, error) {
	stream := produce(ctx, func(ctx context.Context, to io.Writer) error {
		_, err := readBackup(ctx, s, to)
		return err
	})
	content := bufio.NewReader(stream)
	if _, err := content.Peek(1); err != nil {
		_ = stream.Close() // it never fails
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{content, stream}, nil
}

// OpenForBootstrap returns the stream of [OpenMetadata], and the contents that it leaves out. The
// download of a backup begins with the first read, so checking a node's settings doesn't wait.
func OpenForBootstrap(ctx context.Context, s Source) (io.ReadCloser, snapshotfile.Source, error) {
	if s.keys = sync.OnceValues(s.identities); !s.isBackup() {
		stream, err := fileForBootstrap(ctx, s)
		return stream, s.Contents(), err
	}
	if _, err := s.query(); err != nil {
		return nil, nil, err
	}
	s.once = true
	return produce(ctx, func(ctx context.Context, to io.Writer) error {
		_, stream, err := OpenMetadata(ctx, s)
		if err != nil {
			return err
		}
		defer stream.Close()
		_, err = io.Copy(to, stream)
		return err
	}), s.Contents(), nil
}

// produced is a stream whose writer begins with the first read.
type produced struct {
	pipe   *io.PipeReader
	write  func()
	cancel context.CancelFunc

	begin  sync.Once
	writer sync.WaitGroup
}

func produce(ctx context.Context, write func(context.Context, io.Writer) error) *produced {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	return &produced{pipe: r, cancel: cancel, write: func() { w.CloseWithError(write(ctx, w)) }}
}

func (p *produced) Read(to []byte) (int, error) {
	p.begin.Do(func() { p.writer.Go(p.write) })
	return p.pipe.Read(to)
}

// Close ends the writer, and waits until it has cleaned up.
func (p *produced) Close() error {
	p.begin.Do(func() {})
	p.cancel()
	defer p.writer.Wait()
	return p.pipe.Close()
}
