package preview2

import (
	"context"
	"errors"
	"io"
	"sync"
)

const (
	// piece is how many bytes a call processes before other guests get their turn.
	piece = 64 << 10
	// maxWrite is how much a guest may write after it has asked.
	maxWrite = 1 << 20
)

// input is a stream that the guest reads: a file, a body, a socket, or nothing.
type input struct {
	file   *shared
	at     int64 // in the file
	body   *pipe
	socket *tcpSocket
	common bool  // other streams read the same body, so it stays open
	err    error // why nothing can be read, or nil
}

// read returns io.EOF at the end, and 0 bytes if none have arrived yet. After another error, the
// stream is closed.
func (i *input) read(b []byte) (n int, err error) {
	switch {
	case i.err != nil:
		err = i.err
	case i.body != nil:
		n, err = i.body.tryRead(b)
	case i.socket != nil:
		n, err = i.socket.Read(b)
	case i.file == nil:
		return 0, io.EOF
	default:
		n, err = i.file.Read(b, i.at)
		i.at += int64(n)
		if n == 0 && err == nil && len(b) > 0 {
			return 0, io.EOF // the file may grow
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		i.err = errClosed
	}
	return n, err
}

func (i *input) ready() bool {
	return i.err != nil || (i.body == nil || i.body.readable()) && (i.socket == nil || i.socket.Readable())
}

// Drop closes the stream.
func (i *input) Drop(context.Context) {
	i.file.release()
	if i.socket != nil {
		i.socket.release()
		i.socket, i.err = nil, errClosed // for pollables that remain
	}
	if i.body != nil && !i.common {
		i.body.close(errClosed)
	}
}

// output is a stream that the guest writes: a file, a body, a socket, or one of the host's writers.
type output struct {
	to     *io.Writer // a field of Config; nil discards it
	file   *shared
	at     int64 // in the file
	append bool
	body   *pipe
	socket *tcpSocket
	err    error // why nothing can be written, or nil
}

// Drop closes the stream. The body it belongs to may still get trailers.
func (o *output) Drop(context.Context) {
	o.file.release()
	if o.socket != nil {
		o.socket.release()
		o.socket, o.err = nil, errClosed // for pollables that remain
	}
}

// room returns how much the guest may write now.
func (o *output) room() (int, error) {
	switch {
	case o.err != nil:
		return 0, o.err
	case o.body != nil:
		return o.body.room()
	case o.socket != nil:
		return o.socket.Room()
	}
	return maxWrite, nil
}

func (o *output) ready() bool {
	n, err := o.room()
	return n > 0 || err != nil
}

// writePart writes what there is room for. After an error, the stream is closed.
func (o *output) writePart(b []byte) (n int, err error) {
	switch {
	case o.err != nil:
		err = o.err
	case o.body != nil:
		n, err = o.body.tryWrite(b)
	case o.socket != nil:
		n, err = o.socket.Write(b)
	case o.file != nil:
		if o.append {
			o.at = o.file.Info().Size
		}
		n, err = o.file.Write(b, o.at)
		o.at += int64(n)
	case o.to != nil && *o.to != nil:
		n, err = (*o.to).Write(b)
	default:
		n = len(b)
	}
	if err != nil {
		o.err = errClosed
	}
	return n, err
}

// buffers has buffers for reading. Guests that live for one request would allocate too many.
var buffers = sync.Pool{New: func() any { return new([piece]byte) }}

// some returns a buffer of at most n bytes.
func (c call) some(n uint64) []byte {
	if c.buffer == nil {
		c.buffer = buffers.Get().(*[piece]byte) //nolint:forcetypeassert // it holds nothing else
	}
	return c.buffer[:min(n, piece)]
}
