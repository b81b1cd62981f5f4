package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/wasmatrix/wasmatrix/backup"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Contents returns the contents of blobs that a copy of the source has left there. It opens nothing
// until one is needed.
func (s Source) Contents() snapshotfile.Source {
	if s.keys = sync.OnceValues(s.identities); !s.isBackup() {
		return s.contentInFile
	}
	var (
		mu    sync.Mutex
		found snapshotfile.Source
	)
	return func(ctx context.Context, b *pb.BlobInfo, place string) (io.ReadCloser, error) {
		mu.Lock()
		defer mu.Unlock()
		if found == nil {
			q, err := s.query()
			if err == nil {
				found, err = backup.Contents(ctx, q)
			}
			if err != nil {
				return nil, err
			}
		}
		return found(ctx, b, place)
	}
}

// contentInFile opens the file for each content, so that a node doesn't hold it after the restore.
func (s Source) contentInFile(ctx context.Context, b *pb.BlobInfo, place string) (io.ReadCloser, error) {
	file, err := s.reopen(ctx)
	if err != nil {
		return nil, err
	}
	content, err := snapshotfile.ContentAt(file, file.Size(), b, place)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{content, file}, nil
}

var errStream = errors.New("it is a pipe, or encrypted as text")

// reopen opens a file that can be read again, and at any place.
func (s Source) reopen(ctx context.Context) (Stored, error) {
	if info, err := os.Stat(s.Name); s.Name == localfile.Stdio || err == nil && !info.Mode().IsRegular() {
		return Stored{}, fmt.Errorf("open %s: %w", s.Name, errStream)
	}
	stream, err := Open(ctx, s)
	if file, ok := stream.(Stored); ok || err != nil {
		return file, err
	}
	return Stored{}, errors.Join(fmt.Errorf("open %s: %w", s.Name, errStream), stream.Close())
}

// fileForBootstrap returns a file. If the contents of its blobs go to S3, it leaves them out.
func fileForBootstrap(ctx context.Context, s Source) (io.ReadCloser, error) {
	saved, whole, err := OpenMetadata(ctx, s)
	if err != nil || !backup.ContentsInS3(saved) {
		return whole, err
	}
	file, err := s.reopen(ctx)
	if errors.Is(err, errStream) {
		return whole, nil
	}
	defer whole.Close()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return produce(ctx, func(ctx context.Context, to io.Writer) error {
		file, err := s.reopen(ctx)
		if err != nil {
			return err
		}
		defer file.Close()
		return snapshotfile.CopyWithoutContents(to, file, file.Size())
	}), nil
}
