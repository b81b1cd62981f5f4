package child

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	jsfs "github.com/wasmatrix/wasmatrix/runtime/js/fs"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that host.ts declares.
var Functions = native.Functions{
	"childSelf": ofProcess(describeSelf), "childStart": ofProcess(start), "childExit": ofProcess(takeExit),
	"childAwait": ofProcess(await),

	"childRead": ofStream(read), "childWrite": ofStream(write), "childClose": ofStream(closeStream),

	"childSignal": ofProcess(sendSignal), "childHandle": ofProcess(handleSignal), "childSignals": ofProcess(takeSignals),

	"childListen": ofProcess(listen), "childHasPort": ofProcess(hasPort), "childDial": ofProcess(dial),
	"childAccept": ofProcess(accept),
}

const (
	// The first streams of a child are its input, output and errors, and its channel for messages.
	standardStreams, firstStreams = 3, 4
	// mostOpen limits the streams of a guest, together with the exits that it has not taken.
	mostOpen = 4096
	// mostOptions limits the arguments and variables of a child, in bytes.
	mostOptions = 1 << 20
)

// What a child gets as one of its first streams. Numbers from 0 name a stream of its parent. Lower
// ones are the negated descriptors of files.
const newPipe, ignored = -2, -1

// self is the state of one guest. Only its goroutine uses it.
type self struct {
	*member

	streams  map[int]*stream
	last     int
	children map[int]*member      // whose exit it has not taken
	lent     map[int][]*jsfs.Lent // the files of those children
	// outside has the standard stream of the main process that each of its own stands for, or ignored.
	outside [standardStreams]int
	options string // from its parent; empty for the main process
}

// selfOf returns the state of a guest. That of a child is set before the child runs.
func selfOf(r *native.Run) *self {
	s := native.State[self](r)
	if s.member == nil {
		f := &family{
			shared: r.Process.Shared, limit: r.MemoryLimit, buffers: r.Buffers, attached: r.Process.Attached,
			members: map[int]*member{}, ports: map[string]*port{},
		}
		*s = newSelf(f.add(r.Process.Guest, nil))
		s.outside = [...]int{0, 1, 2}
	}
	return s
}

func newSelf(m *member) self {
	return self{
		member: m, streams: map[int]*stream{}, last: firstStreams, children: map[int]*member{}, lent: map[int][]*jsfs.Lent{},
	}
}

// Close closes the streams that the guest has opened. The first ones last until its children have
// ended, which may have inherited them.
func (s *self) Close() {
	for number, st := range s.streams {
		if number >= firstStreams {
			st.close()
		}
	}
}

func (s *self) open(st *stream) int {
	s.last++
	s.streams[s.last] = st
	return s.last
}

func (s *self) checkRoom() error {
	if len(s.streams)+len(s.children) >= mostOpen {
		return native.Coded("EMFILE", "%d pipes and connections to children are open, which is the limit: close some", mostOpen)
	}
	return nil
}

func ofProcess(f func(*native.Call, *self) (any, error)) native.Function {
	return func(c *native.Call) (any, error) {
		if c.Process == nil {
			return nil, native.TypeError("this script is no process")
		}
		return f(c, selfOf(c.Run))
	}
}

// ofStream adapts a function whose first argument is the number of a stream.
func ofStream(f func(*native.Call, *self, *stream) (any, error)) native.Function {
	return ofProcess(func(c *native.Call, s *self) (any, error) {
		st := s.streams[c.Int(0)]
		if st == nil {
			return nil, native.Coded("EBADF", "this pipe is closed")
		}
		return f(c, s, st)
	})
}

// describeSelf returns the Self of host.ts, or nothing in the main process.
func describeSelf(_ *native.Call, s *self) (any, error) {
	if s.pid == mainPID {
		return nil, nil
	}
	piped := make([]any, firstStreams)
	for n := range piped {
		piped[n] = s.streams[n] != nil
	}
	return []any{s.pid, s.options, piped}, nil
}

// start takes the options of a child and what its first streams are. It returns the child's id, and
// for each of these streams the number of the parent's end, or 0.
func start(c *native.Call, parent *self) (any, error) {
	options, wanted := c.Text(0), &native.Call{Args: c.List(1)}
	var kinds [firstStreams]int
	for n := range kinds {
		kind := wanted.Int(n)
		if n == standardStreams && kind != newPipe && kind != ignored || kind >= standardStreams && parent.streams[kind] == nil {
			return nil, native.TypeError("a child can't have %d as its stream %d", kind, n)
		}
		kinds[n] = kind
	}
	if len(options) > mostOptions {
		return nil, native.Coded("E2BIG", "the arguments and variables of a child have more than %d MiB: send it a message instead",
			mostOptions>>20)
	}
	if err := parent.checkRoom(); err != nil {
		return nil, err
	}
	lent, err := lendFiles(c.Run, kinds)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(c.Ctx)
	child := newSelf(parent.family.add(c.Process.NewChild(), cancel))
	child.options = options
	ends := child.connect(parent, kinds, lent)
	var first []*stream
	for _, st := range child.streams {
		first = append(first, st)
	}
	m, waiting := child.member, parent.member
	end := func(code int, failure error) {
		cancel()
		m.guest.Leave()
		result := exitOf(code, failure, m.family.remove(m))
		for _, st := range first {
			st.close()
		}
		m.exit.Store(result) // last, so that the parent then finds all output
		waiting.notify()
	}
	if err := c.Process.Start(ctx, native.Child{Guest: m.guest, Prepare: child.prepare, Ended: end}); err != nil {
		end(0, err)
		closeFiles(c.Run, lent)
		return nil, err
	}
	parent.children[m.pid], parent.lent[m.pid] = m, lent
	result := []any{m.pid}
	for _, st := range ends {
		number := 0
		if st != nil {
			number = parent.open(st)
		}
		result = append(result, number)
	}
	return result, nil
}

// lendFiles returns the file for each of a child's first streams, or nil.
func lendFiles(parent *native.Run, kinds [firstStreams]int) (lent []*jsfs.Lent, err error) {
	lent = make([]*jsfs.Lent, len(kinds))
	for n, kind := range kinds {
		if kind >= newPipe {
			continue
		}
		if lent[n], err = jsfs.Lend(parent, -kind); err != nil {
			closeFiles(parent, lent)
			return nil, err
		}
	}
	return lent, nil
}

func closeFiles(parent *native.Run, lent []*jsfs.Lent) {
	for _, file := range lent {
		if file != nil {
			file.Close(parent)
		}
	}
}

// connect gives a child its first streams, and returns the parent's ends of the new ones.
func (s *self) connect(parent *self, kinds [firstStreams]int, lent []*jsfs.Lent) (ends [firstStreams]*stream) {
	s.outside = [...]int{ignored, ignored, ignored}
	for n, kind := range kinds {
		switch from := parent.streams[kind]; {
		case kind == newPipe:
			ends[n], s.streams[n] = s.family.newStreams()
		case kind == ignored:
		case lent[n] != nil:
			s.streams[n] = &stream{file: lent[n]}
		case from != nil:
			s.streams[n] = from.dup()
		default:
			s.outside[n] = parent.outside[kind]
		}
	}
	return ends
}

// prepare gets the run of a child, which still has the standard streams of the main process.
func (s *self) prepare(r *native.Run) {
	*native.State[self](r) = *s
	if st := s.streams[0]; st != nil {
		r.Stdin = st.reader(r, s.member)
	} else if s.outside[0] != 0 {
		r.Stdin = nil
	}
	ofMain := map[int]io.Writer{1: r.Stdout, 2: r.Stderr}
	writer := func(n int) io.Writer {
		if st := s.streams[n]; st != nil {
			return st.writer(r, s.member)
		}
		if to := ofMain[s.outside[n]]; to != nil {
			return outsideOutput{r, to}
		}
		return nil
	}
	r.Stdout, r.Stderr, r.Process.Attached = writer(1), writer(2), s.family.attached
}

func exitOf(code int, failure error, killedBy int) *exit {
	switch {
	case failure == nil:
		return &exit{Code: code}
	case killedBy != 0:
		return &exit{Signal: killedBy}
	case errors.Is(failure, context.Canceled):
		return &exit{Signal: sigkill}
	}
	return &exit{Signal: sigabrt, Failure: fmt.Sprintf("%.2000s", failure)}
}

// takeExit returns how a child has ended, once. It returns nothing while the child runs.
func takeExit(c *native.Call, s *self) (any, error) {
	child := s.children[c.Int(0)]
	if child == nil || !child.hasEnded() {
		return nil, nil
	}
	closeFiles(c.Run, s.lent[child.pid])
	delete(s.children, child.pid)
	delete(s.lent, child.pid)
	return native.AsJSON(child.exit.Load())
}

// await blocks the guest until it is notified, or for so many milliseconds.
func await(c *native.Call, s *self) (any, error) {
	var late <-chan time.Time
	if milliseconds := c.Number(0); milliseconds < 1<<31 {
		late = time.After(time.Duration(max(milliseconds, 0) * float64(time.Millisecond)))
	}
	s.block(c.Run, late)
	return nil, nil
}

func (m *member) block(r *native.Run, late <-chan time.Time) {
	r.Block(func() {
		select {
		case <-m.changed:
		case <-late:
		case <-r.Ctx.Done():
		}
	})
}

// read takes whether the stream has messages. It returns bytes, null at the end, or nothing yet.
func read(c *native.Call, s *self, st *stream) (any, error) {
	if st.file != nil {
		return readFile(st.file.For(c.Run))
	}
	most := mostJoined
	if c.Bool(1) {
		most = 0
	}
	switch chunk, ended := st.in.read(s.member, most); {
	case ended:
		return native.Null{}, nil
	case chunk == nil:
		return nil, nil
	default:
		return chunk, nil
	}
}

func readFile(from io.Reader) (any, error) {
	chunk := make([]byte, mostJoined)
	n, err := from.Read(chunk)
	if errors.Is(err, io.EOF) {
		return native.Null{}, nil
	}
	return chunk[:n], err
}

func write(c *native.Call, s *self, st *stream) (any, error) {
	chunk := slices.Concat(c.Chunks(1)...)
	if st.file != nil {
		_, err := st.file.For(c.Run).Write(chunk)
		return written, err
	}
	return st.out.write(s.member, chunk)
}

// closeStream takes whether to close the stream, or only to end what it writes.
func closeStream(c *native.Call, s *self, st *stream) (any, error) {
	if c.Bool(1) {
		st.close()
		delete(s.streams, c.Int(0))
	} else if st.file == nil {
		st.out.end()
	}
	return nil, nil
}

func signalOf(c *native.Call, n int) (int, error) {
	if signal := c.Int(n); signal >= 0 && signal <= lastSignal {
		return signal, nil
	}
	return 0, native.Coded("EINVAL", "wasmatrix has only the signals up to %d", lastSignal)
}

// sendSignal takes an id and a signal.
func sendSignal(c *native.Call, s *self) (any, error) {
	signal, err := signalOf(c, 1)
	return err == nil && s.family.signal(c.Int(0), signal), err
}

// handleSignal takes a signal, and whether the guest listens for it.
func handleSignal(c *native.Call, s *self) (any, error) {
	signal, err := signalOf(c, 0)
	listens := c.Bool(1)
	s.family.mu.Lock()
	defer s.family.mu.Unlock()
	if s.handled &^= 1 << signal; listens {
		s.handled |= 1 << signal
	}
	return nil, err
}

func takeSignals(_ *native.Call, s *self) (any, error) {
	s.family.mu.Lock()
	defer s.family.mu.Unlock()
	pending := s.pending
	s.pending = 0
	return int(pending), nil
}
