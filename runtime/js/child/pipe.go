package child

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	jsfs "github.com/wasmatrix/wasmatrix/runtime/js/fs"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// pipeBytes is how much may wait in a pipe before its writer should pause, about as in Linux.
	pipeBytes = 256 << 10
	// chunkCost is what a chunk takes besides its bytes.
	chunkCost = 64
	// mostJoined is the size in bytes up to which a read joins the chunks of a stream.
	mostJoined = 64 << 10
)

// pipe carries chunks in one direction. A write never waits, because postMessage can't. The chunks
// count towards what the host may hold for the process, and a write beyond that fails.
type pipe struct {
	family *family

	mu          sync.Mutex // guards the fields below
	first, last *queued    // a list, because a slice would keep its largest size
	size        int        // the cost of all chunks
	ended       bool       // nothing more will be written
	broken      bool       // nothing more will be read
	waiting     []*member
}

// queued is a chunk in a pipe. It keeps all its memory until its last byte is read.
type queued struct {
	unread []byte
	cost   int // in bytes, with chunkCost
	next   *queued
}

// The results of a write.
const (
	broken = iota - 1
	full
	written
)

// write takes a chunk, which may be empty. If the result is full, the writer is told of room.
func (p *pipe) write(by *member, chunk []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended || p.broken {
		return broken, nil
	}
	if len(chunk) > 0 {
		cost := len(chunk) + chunkCost
		if !p.family.hold(cost) {
			return 0, native.RangeError("the messages and output that nobody has read need more than %d MiB: "+
				"send less at once, or raise --memory", p.family.limit>>20)
		}
		added := &queued{unread: chunk, cost: cost}
		if p.first == nil {
			p.first = added
			p.wakeLocked()
		} else {
			p.last.next = added
		}
		p.last, p.size = added, p.size+cost
	}
	if p.size < pipeBytes {
		return written, nil
	}
	p.waitLocked(by)
	return full, nil
}

// read returns the next chunk, or nil. Unless the pipe has ended, the reader is then told of more.
// With most above 0, it returns up to so many bytes, however they were written.
func (p *pipe) read(by *member, most int) (chunk []byte, ended bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.first == nil {
		if ended = p.ended || p.broken; !ended {
			p.waitLocked(by)
		}
		return nil, ended
	}
	before := p.size
	chunk = p.takeLocked(cmp.Or(most, len(p.first.unread)))
	for p.first != nil && len(chunk)+len(p.first.unread) <= most { // whole ones, because the log hides secrets only within a write
		chunk = append(chunk, p.takeLocked(most)...)
	}
	p.family.release(before - p.size)
	if before >= pipeBytes && p.size < pipeBytes {
		p.wakeLocked()
	}
	return chunk, false
}

// takeLocked removes at most so many bytes of the first chunk.
func (p *pipe) takeLocked(most int) []byte {
	unread := p.first.unread
	if len(unread) > most {
		p.first.unread = unread[most:]
		return unread[:most:most]
	}
	p.first, p.size = p.first.next, p.size-p.first.cost
	if p.first == nil {
		p.last = nil
	}
	return unread
}

// end lets the reader reach the end after what was written.
func (p *pipe) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.wakeLocked()
}

// drop discards what was written, and lets further writes fail.
func (p *pipe) drop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.family.release(p.size)
	p.first, p.last, p.size, p.broken = nil, nil, 0, true
	p.wakeLocked()
}

func (p *pipe) waitLocked(m *member) {
	if !slices.Contains(p.waiting, m) {
		p.waiting = append(slices.DeleteFunc(p.waiting, (*member).hasEnded), m)
	}
}

func (p *pipe) wakeLocked() {
	for _, m := range p.waiting {
		m.notify()
	}
	p.waiting = nil
}

// stream is a descriptor for a file, or for one end of two pipes, like one of a pair of sockets.
type stream struct {
	file    *jsfs.Lent // nil for pipes
	in, out *pipe
	users   *atomic.Int32 // how many descriptors the end has; nil for a file, and after close
}

func (f *family) newStreams() (one, other *stream) {
	there, back := &pipe{family: f}, &pipe{family: f}
	one, other = &stream{in: back, out: there, users: new(atomic.Int32)}, &stream{in: there, out: back, users: new(atomic.Int32)}
	one.users.Store(1)
	other.users.Store(1)
	return one, other
}

// dup returns a further descriptor.
func (s *stream) dup() *stream {
	if s.users != nil {
		s.users.Add(1)
	}
	return new(*s)
}

// close closes the pipes with their last descriptor. Further calls do nothing.
func (s *stream) close() {
	if s.users != nil && s.users.Add(-1) == 0 {
		s.out.end()
		s.in.drop()
	}
	s.users = nil
}
