package jshttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// maxBodies limits the open bodies of a run, including those of requests that wait.
	maxBodies = 1000
	// bodyCost is about what the host needs for an open body, in bytes.
	bodyCost = 8 << 10
	// chunkSize is the size of the largest chunk of a stream, in bytes.
	chunkSize = 64 << 10
	// decoderCost is about what reading gzip needs, in bytes.
	decoderCost = 64 << 10
)

var errClosed = errors.New("it was closed")

// bodies are the open bodies of a run.
type bodies struct {
	native.Handles[*body]

	buffered atomic.Int64  // the sum of the bodies' own
	slots    chan struct{} // has a token for each request that waits for its response
	decoding sync.Mutex    // see decoder
}

// Close closes all bodies when the run has ended.
func (all *bodies) Close() {
	for _, b := range all.All {
		b.close()
	}
}

// body is a reader that a script refers to by a number.
type body struct {
	// Only the guest's goroutine uses these fields.
	held     int  // bytes, see [native.Run.Hold]
	touched  bool // the script has begun to read
	incoming bool // it is the body of the request that the guest answers
	short    bool // reading doesn't wait
	pipe     *pipe
	outgoing *outgoing
	unwatch  func() bool // stops waiting for the end of the run; nil unless the body is uploaded

	busy     atomic.Bool  // somebody reads, who alone uses decoder
	buffered atomic.Int64 // bytes that were read all at once
	computed atomic.Int64 // nanoseconds of decoding that the guest has not been charged
	decoder  decoder

	mu       sync.Mutex    // guards the fields below
	from     io.ReadCloser // nil until the response has arrived
	length   int64         // of from; -1 if unknown
	encoding string        // of from, unless the script wants its bytes as they are
	closed   error         // what reading returns, once the body is closed
}

// AddBody returns the number for a HostBody that reads from a reader, which keeps so many bytes in
// memory. The reader is closed when the script is done with it, and also if AddBody fails. Its
// method Close must end a pending Read.
func AddBody(r *native.Run, from io.ReadCloser, held int) (int, error) {
	handle, err := add(r, &body{from: from, length: -1}, held)
	if err != nil {
		_ = from.Close() // nothing was read
	}
	return handle, err
}

// add returns the number of a new body, for which the host keeps so many further bytes.
func add(r *native.Run, b *body, size int) (int, error) {
	if err := r.InHandler("use fetch or the bodies of bindings"); err != nil {
		return 0, err
	}
	all := native.State[bodies](r)
	if len(all.All) >= maxBodies {
		return 0, native.RangeError("%d requests and bodies are open, which is the limit: wait for some, or cancel them", maxBodies)
	}
	if err := b.hold(r, bodyCost+size); err != nil {
		return 0, err
	}
	b.decoder = decoder{from: (*undecoded)(b), turn: &all.decoding}
	return all.Add(b), nil
}

func (b *body) hold(r *native.Run, size int) error {
	if err := r.Hold(size); err != nil {
		return err
	}
	b.held += size
	return nil
}

func (b *body) set(from io.ReadCloser, length int64, encoding string) {
	b.mu.Lock()
	closed := b.closed != nil
	if !closed {
		b.from, b.length, b.encoding = from, length, encoding
	}
	b.mu.Unlock()
	if closed {
		_ = from.Close() // nothing was read
	}
}

// form returns the length and the encoding of the bytes that have arrived.
func (b *body) form() (length int64, encoding string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.length, b.encoding
}

// take returns the body whose number is an argument, for one reader. That clears busy when it ends.
func take(c *native.Call, n int) (*body, error) {
	b, err := native.State[bodies](c.Run).Get(c.Int(n))
	if err != nil {
		return nil, err
	}
	b.charge(c.Run)
	if _, encoding := b.form(); encoding == gzipEncoding && !b.touched {
		if err := b.hold(c.Run, decoderCost); err != nil {
			return nil, err
		}
	}
	if !b.busy.CompareAndSwap(false, true) {
		return nil, native.TypeError("the body is already being read")
	}
	b.touched = true
	return b, nil
}

// undecoded reads a body as it has arrived.
type undecoded body

func (b *undecoded) Read(p []byte) (int, error) {
	b.mu.Lock()
	from, closed := b.from, b.closed
	b.mu.Unlock()
	switch {
	case closed != nil:
		return 0, closed
	case from == nil:
		return 0, errors.New("it has not arrived")
	}
	return from.Read(p) //nolint:wrapcheck // io.Reader
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if _, encoding := b.form(); encoding != gzipEncoding {
		return (*undecoded)(b).Read(p)
	}
	n, computed, err := b.decoder.decode(p)
	b.computed.Add(int64(computed))
	return n, err
}

// charge counts the decoding so far as the guest's time.
func (b *body) charge(r *native.Run) {
	if computed := b.computed.Swap(0); computed > 0 {
		r.Charge(time.Duration(computed))
	}
}

// later lets a function read the body. The end of the run interrupts it.
func (b *body) later(use native.Later) native.Later {
	return func(ctx context.Context) (any, error) {
		defer b.busy.Store(false)
		defer context.AfterFunc(ctx, b.interrupt)()
		return use(ctx)
	}
}

// close is like interrupt, but spares the client's connection, which the response still needs.
func (b *body) close() {
	if b.outgoing != nil {
		b.outgoing.cancel()
	}
	if b.incoming {
		return
	}
	if b.interrupt(); b.unwatch != nil {
		b.unwatch() // or else a long run would keep all bodies that it has uploaded
	}
}

// interrupt ends pending and later reads.
func (b *body) interrupt() {
	b.mu.Lock()
	from := b.from
	b.from = nil
	if b.closed == nil {
		b.closed = errClosed
	}
	b.mu.Unlock()
	if from != nil {
		_ = from.Close() // nobody wants the rest
	}
}

// read returns the next chunk of a body, or undefined at its end.
func read(c *native.Call) (any, error) {
	b, err := take(c, 0)
	if err != nil {
		return nil, err
	}
	return b.later(func(context.Context) (any, error) {
		buffer := chunks.Get().(*[chunkSize]byte)
		defer chunks.Put(buffer)
		switch n, err := io.ReadAtLeast(b, buffer[:], 1); {
		case n > 0:
			return bytes.Clone(buffer[:n]), nil
		case errors.Is(err, io.EOF):
			return nil, nil
		default:
			return nil, incomplete(err)
		}
	}), nil
}

var chunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}

func incomplete(err error) error { return native.TypeError("the body is incomplete: %v", err) }

// readAll returns the rest of a body. It returns a string if the script wants one, and if that
// needs no replacement characters.
func readAll(c *native.Call) (any, error) {
	asText := c.Bool(1)
	b, err := take(c, 0)
	if err != nil {
		return nil, err
	}
	all, limit := native.State[bodies](c.Run), int64(c.MemoryLimit)
	whole := func(ctx context.Context) (any, error) {
		data, err := b.rest(ctx, &all.buffered, limit)
		if err == nil && asText && utf8.Valid(data) {
			return string(bytes.TrimPrefix(data, []byte("\uFEFF"))), nil
		}
		return data, err
	}
	if !b.short {
		return b.later(whole), nil
	}
	defer b.busy.Store(false)
	var result any
	loan := c.Buffers.Lend(c.Ctx)
	defer loan.Keep(0)
	c.Block(func() { result, err = whole(loan) })
	return result, err
}

// rest reads to the end. The bytes count in a sum of the run until the body is released.
func (b *body) rest(ctx context.Context, sum *atomic.Int64, limit int64) ([]byte, error) {
	length, _ := b.form()
	data := make([]byte, 0, min(max(length+1, bytes.MinRead), chunkSize))
	for {
		n, err := b.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if sum.Add(int64(n)) > limit {
			err = errTooLarge
		}
		if err == nil && len(data) == cap(data) {
			data, err = enlarge(ctx, data, length, limit)
		}
		switch {
		case errors.Is(err, io.EOF):
			b.buffered.Add(int64(len(data)))
			return data, nil
		case err == nil:
			continue
		}
		sum.Add(-int64(len(data)))
		if errors.Is(err, errTooLarge) {
			return nil, native.RangeError("the body doesn't fit into %d MiB: read it as a stream, or raise --memory", limit>>20)
		}
		return nil, incomplete(err)
	}
}

// enlarge moves a body into a larger buffer. The announced length alone gets no memory, because a
// client may never send it.
func enlarge(ctx context.Context, data []byte, length, limit int64) ([]byte, error) {
	old := int64(len(data))
	size := min(old+old/2, limit+1)
	if length >= old {
		size = min(4*old, length+1, limit+1)
	}
	if err := ram.Borrow(ctx, size); err != nil {
		return data, err
	}
	if old > chunkSize { // the first buffer was not charged
		defer ram.Repay(ctx, old)
	}
	return append(make([]byte, 0, size), data...), nil
}

var errTooLarge = errors.New("too large")

func textLength(c *native.Call) (any, error) { return len(c.Text(0)), nil }

func arrived(c *native.Call) (any, error) {
	b := native.State[bodies](c.Run).All[c.Int(0)]
	return b != nil && b.short, nil
}

func closeBody(c *native.Call) (any, error) {
	release(c.Run, c.Int(0))
	return nil, nil
}

// release closes a body, unless that has happened.
func release(r *native.Run, handle int) {
	all := native.State[bodies](r)
	b := all.All[handle]
	if b == nil {
		return
	}
	delete(all.All, handle)
	b.close()
	all.buffered.Add(-b.buffered.Swap(0))
	_ = r.Hold(-b.held) // releasing never fails
	if b.outgoing != nil {
		release(r, b.outgoing.upload)
	}
	b.charge(r)
}
