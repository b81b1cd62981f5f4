package stream

import (
	"context"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// writer turns the parts that a guest pushes into the body that an engine pulls.
type writer struct {
	allowed func() error
	cancel  context.CancelFunc
	body    *io.PipeWriter

	done chan struct{} // closed when the fields below are set
	info capability.BlobInfo
	err  error
}

// create begins to store a blob. It returns when the engine asks for the body, so invalid arguments
// fail at once.
func create(ctx context.Context, s *capability.Session, n Name, o capability.PutOptions) (*writer, error) {
	ctx, cancel := context.WithCancel(ctx)
	from, to := io.Pipe()
	w := &writer{cancel: cancel, body: to, done: make(chan struct{})}
	w.allowed = func() error { return n.Check(ctx, s, capability.WriteKey) }
	context.AfterFunc(ctx, func() { to.CloseWithError(errClosed) })
	asked := make(chan struct{})
	go func() { // close waits for it
		defer func() {
			if p := recover(); p != nil { // a bug in an engine must end only this write
				w.err = capability.Errorf(capability.Internal, "internal error while storing a blob: %v", p)
			}
			close(w.done)
			from.CloseWithError(errClosed)
		}()
		w.info, w.err = s.Blobs(n.CapabilityID).Put(ctx, n.Bucket, n.Key, watched{from, sync.OnceFunc(func() { close(asked) })}, o)
	}()
	select {
	case <-asked:
	case <-w.done:
		if w.err != nil {
			cancel()
			return nil, w.err
		}
	}
	return w, nil
}

// watched reports each Read before it begins.
type watched struct {
	from    io.Reader
	reading func()
}

func (w watched) Read(p []byte) (int, error) {
	w.reading()
	return w.from.Read(p) //nolint:wrapcheck // io.Reader
}

// write passes on a part. After an error, commit fails too.
func (w *writer) write(p []byte) error {
	if err := w.allowed(); err != nil {
		w.body.CloseWithError(err)
		<-w.done
		return err
	}
	if len(p) == 0 {
		return nil
	}
	_, err := w.body.Write(p)
	if err != nil {
		if <-w.done; w.err != nil { // it says more than the pipe
			return w.err
		}
	}
	return err //nolint:wrapcheck // the writer is closed
}

// commit ends the body, and waits until the blob is stored.
func (w *writer) commit() (capability.BlobInfo, error) {
	defer w.close()
	if err := w.allowed(); err != nil {
		return capability.BlobInfo{}, err
	}
	w.body.CloseWithError(io.EOF)
	<-w.done
	return w.info, w.err
}

// close gives the blob up, unless it is stored.
func (w *writer) close() {
	w.body.CloseWithError(errClosed)
	w.cancel()
	<-w.done
}
