package restore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// blobBytesAtOnce limits the blobs in flight, unless one is larger. A disk that is only a cache may
// have room for no more than one.
const blobBytesAtOnce = 64 << 20

// putBlob restores a blob whose content is in the file or in the file's source. A content that
// the source has lost becomes a problem, and doesn't stop the others.
func (r *restoration) putBlob(
	ctx context.Context, in *snapshotfile.BlobBucket, b snapshotfile.Blob, c capability.BlobCondition,
) error {
	weight := min(b.GetSizeBytes(), blobBytesAtOnce)
	if err := r.sending.Acquire(ctx, weight); err != nil {
		return err
	}
	defer r.sending.Release(weight)
	to := r.client.bucket(in.ProviderID, in.Name)
	if b.LeftAt == "" {
		return restoreBlob(ctx, to, b.BlobInfo, b.Content, c)
	}
	if r.file.Source == nil {
		return rpc.Errorf(rpc.InvalidRequest, "the contents of the blobs are still in the snapshot or the backup; "+
			"start the node with the same --bootstrap-from and --backup-key again, and with --bucket-at if it had that")
	}
	reading, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	err := restoreBlob(reading, to, b.BlobInfo, func() io.Reader {
		content, err := r.file.Source(reading, b.BlobInfo, b.LeftAt)
		if err == nil {
			context.AfterFunc(reading, func() { _ = content.Close() }) // it was only read
		}
		return &sourceReader{content, err, fail}
	}, c)
	switch cause := context.Cause(reading); {
	case err == nil || cause == nil || ctx.Err() != nil:
		return err
	case errors.Is(cause, snapshotfile.ErrLost):
		r.loseBlob(in, b, cause)
		return nil
	default: // not wrapped: a timeout of the storage is none of the cluster
		return rpc.Errorf(rpc.InvalidRequest, "read blob %q from the snapshot or the backup: %s", b.GetKey(), cause.Error())
	}
}

// loseBlob records a problem. It is safe for concurrent use.
func (r *restoration) loseBlob(in *snapshotfile.BlobBucket, b snapshotfile.Blob, why error) {
	r.losing.Lock()
	defer r.losing.Unlock()
	r.Problems = append(r.Problems, Problem{fmt.Sprintf("blob %s/%s/%s", in.ProviderID, in.Name, b.GetKey()), MessageOf(why)})
}

// sourceReader ends an upload at the first error of its source.
type sourceReader struct {
	from io.Reader
	err  error
	fail context.CancelCauseFunc
}

func (s *sourceReader) Read(p []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.from.Read(p)
	}
	if s.err != nil && s.err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		s.fail(s.err)
	}
	return n, s.err
}
