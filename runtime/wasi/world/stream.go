package world

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

const (
	// Piece is how many bytes a call processes before other guests get their turn.
	Piece = 64 << 10
	// MaxWrite is how much a guest may write after it has asked.
	MaxWrite = 1 << 20
)

// Input is a stream that the guest reads: a file, a body, a socket, a [Source], or nothing.
type Input struct {
	file   *shared
	at     int64 // in the file
	reader *Guest
	loaded *atomic.Bool // nil unless the next bytes of the file had to be fetched
	body   *Pipe
	socket *Socket
	source Source
	common bool  // other streams read the same body, so it stays open
	Err    error // why nothing can be read, or nil
}

// Source is always ready, like a file. Its Read lets other guests compute if it waits.
type Source interface {
	io.Reader
	Drop(context.Context)
}

// InputFrom returns a stream that owns a source.
func InputFrom(s Source) *Input { return &Input{source: s} }

// Read returns io.EOF at the end, and 0 bytes if none have arrived yet. After another error, the
// stream is closed.
func (i *Input) Read(b []byte) (n int, err error) {
	switch {
	case i.Err != nil:
		err = i.Err
	case i.body != nil:
		n, err = i.body.tryRead(b)
	case i.socket != nil:
		n, err = i.socket.Read(b)
	case i.source != nil:
		n, err = i.source.Read(b)
	case i.file == nil:
		return 0, io.EOF
	default:
		n, err = i.file.Read(b, i.at)
		i.at, i.loaded = i.at+int64(n), nil
		if n == 0 && err == nil && len(b) > 0 {
			return 0, io.EOF // the file may grow
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		i.Err = ErrClosed
	}
	return n, err
}

// Ready reports whether Read would return bytes or an error.
func (i *Input) Ready() bool {
	switch {
	case i.Err != nil:
		return true
	case i.socket != nil:
		return i.socket.Readable()
	case i.body != nil:
		return i.body.readable()
	}
	return i.file == nil || i.reader.Process == nil || i.load()
}

// Silence returns a flag that is set while a client of a process has sent nothing, as of
// [Guest.TakeEvents]. It is nil for other streams. Thousands of idle clients are polled that way.
func (i *Input) Silence() *bool {
	if i.socket != nil {
		if c, ok := i.socket.transport.(*client); ok {
			return &c.silent
		}
	}
	return nil
}

// load fetches the next bytes of a file in a volume, and reports whether that has ended. Read
// reports a failure.
func (i *Input) load() bool {
	if i.loaded == nil {
		loaded, end := new(atomic.Bool), i.reader.BeginCall()
		if !i.file.Load(i.at, Piece, func(error) { loaded.Store(true); end() }) {
			loaded.Store(true)
			end()
		}
		i.loaded = loaded
	}
	return i.loaded.Load()
}

// CloseRead tells the other end of a socket that the guest reads no more.
func (i *Input) CloseRead() {
	if i.socket != nil {
		i.socket.CloseRead()
	}
}

// Drop closes the stream.
func (i *Input) Drop(ctx context.Context) {
	i.file.release()
	i.file = nil // for pollables that remain
	if i.source != nil {
		i.source.Drop(ctx)
	}
	if i.socket != nil {
		i.socket.release()
		i.socket, i.Err = nil, ErrClosed // for pollables that remain
	}
	if i.body != nil && !i.common {
		i.body.Close(ErrClosed)
	}
}

// Output is a stream that the guest writes: a file, a body, a socket, or one of the host's writers.
type Output struct {
	to     *io.Writer // a field of Config; nil discards it
	file   *shared
	at     int64 // in the file
	append bool
	body   *Pipe
	socket *Socket
	Err    error // why nothing can be written, or nil
}

// OutputTo returns a stream that writes to a field of [Config], which changes when the guest is
// reused.
func OutputTo(field *io.Writer) *Output { return &Output{to: field} }

// Drop closes the stream. The body it belongs to may still get trailers.
func (o *Output) Drop(context.Context) {
	o.file.release()
	if o.socket != nil {
		o.socket.release()
		o.socket, o.Err = nil, ErrClosed // for pollables that remain
	}
}

// IsSocket reports whether the stream sends to a socket.
func (o *Output) IsSocket() bool { return o.socket != nil }

// Room returns how much the guest may write now.
func (o *Output) Room() (int, error) {
	switch {
	case o.Err != nil:
		return 0, o.Err
	case o.body != nil:
		return o.body.room()
	case o.socket != nil:
		return o.socket.Room()
	}
	return MaxWrite, nil
}

// Ready reports whether WritePart would write something or return an error.
func (o *Output) Ready() bool {
	n, err := o.Room()
	return n > 0 || err != nil
}

// WritePart writes what there is room for. After an error, the stream is closed.
func (o *Output) WritePart(b []byte) (n int, err error) {
	switch {
	case o.Err != nil:
		err = o.Err
	case o.body != nil:
		n, err = o.body.tryWrite(b)
	case o.socket != nil:
		n, err = o.socket.Write(b)
	case o.file != nil && o.append:
		n, o.at, err = o.file.Append(b)
	case o.file != nil:
		n, err = o.file.Write(b, o.at)
		o.at += int64(n)
	case o.to != nil && *o.to != nil:
		n, err = (*o.to).Write(b)
	default:
		n = len(b)
	}
	if err != nil {
		o.Err = ErrClosed
	}
	return n, err
}

// buffers has buffers for reading. Guests that live for one request would allocate too many.
var buffers = sync.Pool{New: func() any { return new([Piece]byte) }}

// Buffer returns a buffer of at most n bytes, which is valid until the next call.
func (g *Guest) Buffer(n uint64) []byte {
	if g.buffer == nil {
		g.buffer = buffers.Get().(*[Piece]byte) //nolint:forcetypeassert // it holds nothing else
	}
	return g.buffer[:min(n, Piece)]
}
