package ingress

import (
	"context"
	"net"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// maxPause is how long a client may send nothing of a body, or take nothing of a response.
var maxPause = func() time.Duration {
	if short, err := time.ParseDuration(pauseForTests); err == nil {
		return short
	}
	return time.Minute
}()

// pauseForTests is empty, unless a test sets it with the linker.
var pauseForTests string

// maxNodePause replaces maxPause for a response to another node, which watches the client itself.
// The buffers between the two nodes hold megabytes, which take a slow client a long time.
const maxNodePause = time.Hour

// connKey is the key of a context for the connection that carries a request.
type connKey struct{}

func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// watchWrites runs a function that waits for writes to the client. It makes them fail if the client
// takes nothing for too long. A deadline can't do that: with HTTP/2 it also ends a stream that has
// nothing to send, and the kernel blocks a write until a third of its buffer is free.
func (w *response) watchWrites(write func()) {
	conn, _ := w.request.Context().Value(connKey{}).(net.Conn)
	ctx, watch := stall.NewWatch(context.Background(), w.patience)
	defer watch.Cancel()
	if w.request.ProtoMajor == 1 {
		stall.FollowConn(ctx, conn)
	} else {
		drained := stall.Drained(conn) // other traffic, such as pings, says nothing about this stream
		stall.Follow(ctx, func() uint64 { return w.pieces.Load() + drained() })
	}
	done := make(chan struct{})
	defer close(done)
	defer context.AfterFunc(ctx, func() { w.cutOff(conn, done) })()
	_ = watch.Wait(func() error { write(); return nil }) // the writes return the error
}

// cutOff ends the writes to a client, and waits until they are done.
func (w *response) cutOff(conn net.Conn, done <-chan struct{}) {
	w.deadline.Lock()
	if !w.released {
		_ = w.control.SetWriteDeadline(time.Unix(1, 0)) // every connection has deadlines
	}
	w.deadline.Unlock()
	select {
	case <-done:
	case <-time.After(w.patience / 4): // HTTP/2 can't reset a stream on a connection that takes nothing
		if conn != nil {
			_ = conn.Close() // the server notices it
		}
	}
}
