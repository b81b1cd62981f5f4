package world

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// pipeSize is how much a pipe holds. With maxExchanges, this bounds the memory of the host.
const pipeSize = 128 << 10

// ErrClosed means that the other end of a stream is closed.
var ErrClosed = errors.New("the other side has closed the stream")

// Pipe passes a body between a guest and a goroutine of the host. The guest's end never blocks. The
// host's end does, as that is how package net/http works.
type Pipe struct {
	notify func() // tells the guest that something has changed

	mu     sync.Mutex // guards the fields below, and belongs to change
	change sync.Cond
	data   []byte
	most   int            // how much the guest may write ahead; 0 for pipeSize
	err    error          // io.EOF after the last byte, or why the body is incomplete
	size   option[uint64] // that the header Content-Length announces for the guest's body
	taken  uint64         // bytes that the guest has written
	// trailers are set before err is io.EOF, and read after that.
	trailers []capability.HTTPField
}

// NewPipe returns an empty pipe.
func (g *Guest) NewPipe() *Pipe {
	p := &Pipe{notify: g.Notify}
	p.change.L = &p.mu
	return p
}

// Input returns a stream with which the guest reads the body.
func (p *Pipe) Input() *Input { return &Input{body: p} }

// Output returns a stream with which the guest writes the body.
func (p *Pipe) Output() *Output { return &Output{body: p} }

// Close ends the body with an error, which is io.EOF if the body is complete. Only the first error
// counts. What has been written before remains readable.
func (p *Pipe) Close(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = err
	}
	p.change.Broadcast()
	p.notify()
}

// Finish ends a complete body, or one that has another size than announced.
func (p *Pipe) Finish(trailers []capability.HTTPField) {
	p.mu.Lock()
	end := io.EOF
	switch {
	case p.size.given && p.taken != p.size.value:
		end = &sizeError{p.size.value, p.taken}
	case p.err == nil:
		p.trailers = trailers
	}
	p.mu.Unlock()
	p.Close(end)
}

// sizeError means that a body has another size than its header announces.
type sizeError struct{ announced, written uint64 }

func (e *sizeError) Error() string {
	return fmt.Sprintf("the body has %d bytes, but its header Content-Length is %d", e.written, e.announced)
}

// WrongSize reports whether the body has ended with another size than its header announces.
func (p *Pipe) WrongSize() (written uint64, wrong bool) {
	_, err := p.End()
	if e, wrong := errors.AsType[*sizeError](err); wrong {
		return e.written, true
	}
	return 0, false
}

// ended reports whether nothing more will be written.
func (p *Pipe) ended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err != nil
}

// len returns how much has not been read.
func (p *Pipe) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.data)
}

// End returns the trailers, or why the body is incomplete. If it has not ended, nobody needs them.
func (p *Pipe) End() ([]capability.HTTPField, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil || errors.Is(p.err, io.EOF) || errors.Is(p.err, ErrClosed) {
		return p.trailers, nil
	}
	return nil, p.err
}

// finished reports whether the body is complete.
func (p *Pipe) finished() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Is(p.err, io.EOF)
}

// untouched reports whether the guest has neither written to the body nor announced its size.
func (p *Pipe) untouched() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken == 0 && !p.size.given
}

// abort ends the body and releases its memory.
func (p *Pipe) abort(err error) {
	p.Close(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.data = nil
}

// Read is the host's end of a request's body.
func (p *Pipe) Read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.data) == 0 && p.err == nil {
		p.change.Wait()
	}
	return p.takeLocked(b)
}

// WriteTo is like Read, but needs no buffer. [io.Copy] calls it.
func (p *Pipe) WriteTo(w io.Writer) (written int64, err error) {
	for {
		p.mu.Lock()
		for len(p.data) == 0 && p.err == nil {
			p.change.Wait()
		}
		next, err := p.nextLocked(pipeSize / 4)
		p.mu.Unlock()
		if len(next) == 0 {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return written, err
		}
		n, err := w.Write(next)
		if written += int64(n); err != nil {
			return written, err //nolint:wrapcheck // the writer's own
		}
	}
}

// Write is the host's end of a response's body.
func (p *Pipe) Write(b []byte) (written int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(b) > 0 {
		for len(p.data) == pipeSize && p.err == nil {
			p.change.Wait()
		}
		if p.err != nil {
			return written, p.err
		}
		n := min(len(b), pipeSize-len(p.data))
		p.data = append(p.data, b[:n]...)
		written, b = written+n, b[n:]
		p.notify()
	}
	return written, nil
}

// tryRead is the guest's end of a response's body. It returns 0 if nothing has arrived.
func (p *Pipe) tryRead(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.takeLocked(b)
}

func (p *Pipe) takeLocked(b []byte) (int, error) {
	taken, err := p.nextLocked(len(b))
	return copy(b, taken), err
}

// nextLocked removes at most this many bytes from the pipe.
func (p *Pipe) nextLocked(most int) ([]byte, error) {
	if len(p.data) == 0 {
		return nil, p.err
	}
	n := min(most, len(p.data))
	taken := p.data[:n:n]
	if p.data = p.data[n:]; len(p.data) == 0 {
		p.data = nil
	}
	p.change.Broadcast()
	p.notify()
	return taken, nil
}

// tryWrite is the guest's end of a request's body. It writes what there is room for.
func (p *Pipe) tryWrite(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return 0, ErrClosed
	}
	n := min(len(b), p.roomLocked())
	if p.taken += uint64(n); p.size.given && p.taken > p.size.value {
		return 0, &sizeError{p.size.value, p.taken}
	}
	p.data = append(p.data, b[:n]...)
	p.change.Broadcast()
	return n, nil
}

// room returns how much can be written.
func (p *Pipe) room() (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return 0, ErrClosed
	}
	return p.roomLocked(), nil
}

func (p *Pipe) roomLocked() int { return max(0, cmp.Or(p.most, pipeSize)-len(p.data)) }

// setMost changes how much the guest may write ahead; 0 for pipeSize.
func (p *Pipe) setMost(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.most = bytes
	p.notify()
}

// readable reports whether reading would return something.
func (p *Pipe) readable() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.data) > 0 || p.err != nil
}

var (
	_ io.Reader   = (*Pipe)(nil)
	_ io.Writer   = (*Pipe)(nil)
	_ io.WriterTo = (*Pipe)(nil)
)
