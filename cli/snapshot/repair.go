package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Repair fetches the contents of blobs that the cluster has lost from the source in --from.
func Repair(ctx context.Context, c *client.Client) error {
	if c.String("from") == "" || c.NArg() > 0 {
		return usage.Errorf(c.Context, "want --from with a snapshot file or the URL of a backup, and no arguments")
	}
	conn, err := c.Conn()
	if err != nil {
		return err
	}
	cfg := restore.Config{Conn: conn, Timeout: c.Timeout, Progress: func() restore.Progress { return c.IO.Progress() }}
	lost, err := restore.FindLost(ctx, cfg)
	if err != nil {
		return err
	}
	contents, file, err := SourceOf(c.Context, c.String("from")).find(ctx, lost)
	if err != nil {
		return err
	}
	defer file.Close()
	done, err := restore.Repair(ctx, cfg, lost, contents)
	if err != nil {
		return fmt.Errorf("%w; the repair is incomplete, so run the same command again", err)
	}
	if done.LostFromHistory > 0 {
		c.IO.Note("still lost: %s of deleted blobs, which only an undo needs", output.Count(done.LostFromHistory, "content"))
	}
	switch {
	case c.IO.JSON:
		err = output.JSON(c.IO.Out, done)
	case len(lost) == 0:
		_, err = fmt.Fprintln(c.IO.Out, "no content of a blob is missing")
	default:
		_, err = fmt.Fprintf(c.IO.Out, "fetched %d of %s (%s)\n", done.Contents, output.Count(len(lost), "lost content"),
			output.Size(done.Bytes))
	}
	return cmp.Or(err, failure("still unreadable:", done.Problems, "try another --from, store them again, or delete them"))
}

// find looks for lost contents in the source.
func (s Source) find(ctx context.Context, lost restore.Lost) (restore.Contents, io.Closer, error) {
	if s.isBackup() {
		q, err := s.query()
		if err != nil {
			return nil, nil, err
		}
		contents, err := backup.FindContents(ctx, q, func(etag string) bool { return lost[etag] != nil })
		if err != nil { // not wrapped: a timeout of the storage is none of the cluster
			return nil, nil, rpc.Errorf(rpc.InvalidRequest, "%s", err.Error())
		}
		return contents, io.NopCloser(nil), nil
	}
	f, file, err := OpenFile(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	_, contents, err := lost.In(f)
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return contents, file, nil
}
