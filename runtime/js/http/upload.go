package jshttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Upload returns an argument of the type Upload. A [native.Later] may read it.
func Upload(c *native.Call, n int) (io.Reader, error) {
	if c.Has(n) {
		switch data := c.Args[n].(type) {
		case string:
			return strings.NewReader(data), nil
		case []byte:
			return bytes.NewReader(bytes.Clone(data)), nil
		}
	}
	b, err := take(c, n)
	if err != nil {
		return nil, err
	}
	b.unwatch = context.AfterFunc(c.Ctx, b.interrupt)
	return b, nil
}

// pipe is the end of a body to which the script writes a stream.
type pipe struct {
	to   *io.PipeWriter
	busy atomic.Bool // a chunk waits for the reader
	held int         // the size of the largest chunk
}

func openPipe(c *native.Call) (any, error) {
	from, to := io.Pipe()
	return add(c.Run, &body{from: from, length: -1, pipe: &pipe{to: to}}, 0)
}

func pipeOf(c *native.Call) (*body, error) {
	b, err := native.State[bodies](c.Run).Get(c.Int(0))
	if err == nil && b.pipe == nil {
		return nil, native.TypeError("this body can't be written")
	}
	return b, err
}

// writePipe returns a promise that is fulfilled when the reader has taken a chunk.
func writePipe(c *native.Call) (any, error) {
	chunk := c.Bytes(1)
	b, err := pipeOf(c)
	if err != nil {
		return nil, err
	}
	p := b.pipe
	if more := len(chunk) - p.held; more > 0 {
		if err := b.hold(c.Run, more); err != nil {
			return nil, err
		}
		p.held += more
	}
	if !p.busy.CompareAndSwap(false, true) {
		return nil, errWriting
	}
	chunk = bytes.Clone(chunk)
	return native.Later(func(ctx context.Context) (any, error) {
		defer p.busy.Store(false)
		defer context.AfterFunc(ctx, b.interrupt)()
		if _, err := p.to.Write(chunk); err != nil {
			return nil, native.TypeError("the receiver doesn't want the rest of the body")
		}
		return nil, nil
	}), nil
}

var errWriting = native.TypeError("the previous chunk is still being written")

// endPipe says that a stream is complete, or that it has failed.
func endPipe(c *native.Call) (any, error) {
	b := native.State[bodies](c.Run).All[c.Int(0)]
	if b == nil || b.pipe == nil {
		return nil, nil // the reader is done
	}
	var failure error
	if c.Bool(1) {
		failure = errors.New("the stream of the body has failed")
	} else if c.Object != nil { // the receiver must not learn of the end before the gate opens
		return native.Later(func(context.Context) (any, error) { return nil, b.pipe.to.Close() }), nil
	}
	return nil, b.pipe.to.CloseWithError(failure) //nolint:wrapcheck // it never fails
}
