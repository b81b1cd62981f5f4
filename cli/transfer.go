package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// longAttempts is how often persist begins again after an attempt that took longer than --timeout.
const longAttempts = 3

// persist is like ask, for calls that take as long as their data needs. It gives up after an outage
// of --timeout.
func (c *client) persist(ctx context.Context, attempt func(context.Context) error) error {
	for long, well := 0, time.Now(); ; pause(ctx, followWaitFirst) {
		began := time.Now()
		err := attempt(ctx)
		if time.Since(began) > c.timeout {
			long, well = long+1, time.Now()
		}
		if !rpc.Retryable(err) || ctx.Err() != nil || long == longAttempts || time.Since(well) > c.timeout {
			return err
		}
	}
}

// outputFile is a file with data from the cluster that a command writes.
type outputFile struct {
	*newFile

	report   io.Writer // where the command says what it has done
	progress *output.Progress
	size     uint64
}

// writeFile is like saveFile. It asks its questions first, while Ctrl-C still ends the command.
func (c *client) writeFile(
	ctx context.Context, name string, write func(context.Context, *outputFile) error,
) (*outputFile, error) {
	if err := c.confirmed(); err != nil {
		return nil, err
	}
	return saveFile(ctx, c.IO, name, write)
}

// saveFile calls write with a new file, which appears only if write succeeds. "-" is standard
// output.
func saveFile(
	ctx context.Context, user output.IO, name string, write func(context.Context, *outputFile) error,
) (_ *outputFile, err error) {
	ctx, release := exit.UntilEnded(ctx) // to remove the incomplete file
	defer release()
	o := &outputFile{report: user.Out, progress: user.Progress()}
	defer o.progress.End()
	if name == fromStdin || isStdout(name) {
		o.newFile, o.report = &newFile{File: os.Stdout, given: name}, user.Err
		if output.ScreenOf(os.Stdout).Terminal {
			return nil, rpc.Errorf(rpc.InvalidRequest, "standard output is a terminal: pipe it into a command, or give a file")
		}
	} else if o.newFile, err = createFile(name); err != nil {
		return nil, err
	}
	defer o.discard()
	err = write(ctx, o)
	if ended := exit.Of(ctx); ended != nil {
		return nil, ended
	}
	if err != nil {
		return nil, err
	}
	return o, o.keep()
}

// isStdout reports whether a name such as /dev/stdout stands for the pipe that is standard output.
func isStdout(name string) bool {
	file, err := os.Stat(name)
	stdout, stdoutErr := os.Stdout.Stat()
	return err == nil && stdoutErr == nil && os.SameFile(file, stdout) && file.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

func (o *outputFile) Write(content []byte) (int, error) {
	n, err := o.newFile.Write(content)
	o.size += uint64(n)
	o.progress.Show("saved %s", output.Size(o.size))
	return n, err
}

// openInput opens a file so that it can be read more than once. "-" is standard input.
func openInput(name string) (_ *os.File, size int64, err error) {
	f := os.Stdin
	if name != fromStdin {
		if f, err = os.Open(name); err != nil {
			return nil, 0, err
		}
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		return f, info.Size(), nil
	}
	defer f.Close()
	switch {
	case err != nil:
		return nil, 0, err
	case info.IsDir():
		return nil, 0, rpc.Errorf(rpc.InvalidRequest, "%s is a directory; add the name of a file", name)
	case output.ScreenOf(f).Terminal:
		return nil, 0, rpc.Errorf(rpc.InvalidRequest, "standard input is a terminal: pipe a file into the command, or give its name")
	}
	spool, err := os.CreateTemp("", "wasmatrix-input-")
	if err != nil {
		return nil, 0, err
	}
	_ = os.Remove(spool.Name()) // it stays usable; Windows refuses, and cleans the directory itself
	if size, err = io.Copy(spool, f); err != nil {
		return nil, 0, errors.Join(fmt.Errorf("copy %s to a temporary file: %w", name, err), spool.Close())
	}
	return spool, size, nil
}

// downloadDatabase copies a database to the writer that begin returns.
func downloadDatabase(
	ctx context.Context, c *client, providerID, name string, begin func(size uint64) (io.Writer, error),
) error {
	var (
		stream pb.DataService_DumpDatabaseClient
		resp   *pb.DumpDatabaseResponse
	)
	err := c.persist(ctx, func(ctx context.Context) (err error) {
		if stream, err = c.data.DumpDatabase(ctx, &pb.DumpDatabaseRequest{ProviderId: providerID, Database: name}); err == nil {
			resp, err = stream.Recv()
		}
		return err
	})
	if err != nil {
		return err
	}
	size, got := resp.GetSizeBytes(), uint64(0)
	to, err := begin(size)
	for err == nil {
		got += uint64(len(resp.GetData()))
		if _, err = to.Write(resp.GetData()); err == nil {
			resp, err = stream.Recv()
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case got != size:
		return rpc.Errorf(rpc.Internal, "the node sent %d bytes of database %q instead of %d", got, name, size)
	}
	return nil
}

// uploadDatabase loads a database from the pieces that content returns for each attempt. It reports
// whether the cluster has kept its own database instead.
func uploadDatabase(
	ctx context.Context, c *client, first *pb.LoadDatabaseRequest, content func() iter.Seq2[[]byte, error],
) (kept bool, _ error) {
	progress := c.IO.Progress()
	defer progress.End()
	err := c.persist(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.data.LoadDatabase(ctx)
		if err != nil {
			return err
		}
		sent, failed := 0, stream.Send(first)
		for piece, err := range content() {
			if err != nil {
				return rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err)
			}
			if failed != nil {
				break
			}
			sent, failed = sent+len(piece), stream.Send(&pb.LoadDatabaseRequest{Data: piece})
			progress.Show("loading database %s: %s of %s", first.GetDatabase(), output.Size(uint64(sent)),
				output.Size(first.GetSizeBytes()))
		}
		resp, err := stream.CloseAndRecv() // also says why Send has failed
		kept = resp.GetKept()
		return err
	})
	return kept, err
}

// fetchDatabases returns the replicated databases.
func fetchDatabases(ctx context.Context, c *client) ([]*pb.Database, error) {
	resp, err := ask(ctx, c, c.data.ListDatabases, &pb.ListDatabasesRequest{})
	return resp.GetDatabases(), err
}

// findDatabase returns the database with this name, or nil.
func findDatabase(all []*pb.Database, providerID, name string) *pb.Database {
	for _, d := range all {
		if d.GetProviderId() == providerID && d.GetName() == name {
			return d
		}
	}
	return nil
}
