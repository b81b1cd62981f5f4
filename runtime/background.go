package runtime

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// A process hardly waits in a call. The call gets a copy of its arguments and runs in the
// background, and the guest takes the result after an event. Each connection, request and blob has
// a host of its own for that. So every host still makes one call at a time.

// layouts describes the parameters of such calls, with a letter for each: a number (n), bytes that
// the call reads (r) or writes (w), the number of a connection (c), and a handle (h). A call with +
// returns a handle, and one with - closes its first argument.
var layouts = map[string]string{
	"kv_get": "rrr", "kv_exists": "rrr", "kv_set": "rrrrnn", "kv_delete": "rrrn", "kv_increment": "rrrn", "kv_list": "rrrrn",

	"blob_head": "rrr", "blob_delete": "rrrr", "blob_list": "rrrrn", "blob_reference": "rrr", "blob_sign": "rrrrrrnnn",
	"blob_get": "rrrnnr+", "blob_put": "rrrrrrn+", "blob_read": "hw", "blob_write": "hr", "blob_commit": "h", "blob_close": "h-",

	"http_open": "rrrrnn+", "http_options": "hnnnn", "http_write": "hr", "http_write_trailers": "hr", "http_send": "h",
	"http_read": "hw", "http_read_trailers": "h", "http_close": "h-",

	"msg_publish": "rrr", "msg_request": "rrrn", "queue_send": "rrrrnn", "net_lookup": "r", "net_records": "rr",
	"volume_sync": " ", "sql_run": "crrrrrnn", "sql_functions": "cr", "sql_close": "c-",
}

// The limits of a process.
const (
	maxCalls   = 8192      // that the guest has not finished
	maxHandles = 1024      // of requests, their connections, and blobs
	maxHeld    = 256 << 20 // bytes of the arguments and results of these calls
	maxWritten = 256 << 10 // bytes that one call reads from a request or a blob
	// spareWorkers is how many goroutines wait for the next call. SQLite needs a large stack.
	spareWorkers = 16
)

// backgroundCalls runs the calls of a process. Only the guest's goroutine uses its maps.
type backgroundCalls struct {
	main        *host
	life        context.Context //nolint:containedctx // ends with the guest
	end         context.CancelFunc
	calls       map[uint32]*call
	handles     map[uint32]*resource
	connections map[uint32]*resource
	last        uint32 // of calls and handles

	next        chan *call
	held, spare atomic.Int64
	workers     sync.WaitGroup
}

// resource is a connection, a request or a blob, with the host that has it.
type resource struct {
	host

	handle uint64             // in that host
	cancel context.CancelFunc // of the call that has opened it; may be nil
	busy   *call              // until the guest has finished it
	closed bool
	quick  bool // it is in a transaction, and its last statement took less than quickCall
}

// call is a call in the background. Its worker has it until done is set.
type call struct {
	hostFunction

	on     *resource
	number uint32
	opens  bool
	first  uint32          // argument, as the guest gave it
	ctx    context.Context //nolint:containedctx // it outlasts the guest's call
	cancel context.CancelFunc

	written []byte // for the guest's memory
	at      uint32
	held    int64
	charged int64 // the part of held in the node's budget

	question atomic.Pointer[question]
	awaited  atomic.Bool // the guest is about to look at done, and needs no event
	done     atomic.Bool
	news     chan struct{} // has a value after done or question is set; nil unless the call seems quick
	took     time.Duration
	value    int64
	err      error
}

// question is a statement's call of a function in the guest.
type question struct {
	values capability.Values
	answer chan capability.Values
}

// copied is the memory that a call sees.
type copied struct {
	api.Memory

	bytes []byte
}

func (m *copied) Read(at, size uint32) ([]byte, bool) { return m.bytes[at : at+size], true }

func (b *backgroundCalls) open(h *host) {
	b.main, b.next = h, make(chan *call)
	b.life, b.end = context.WithCancel(h.ctx)
	b.calls, b.handles, b.connections = map[uint32]*call{}, map[uint32]*resource{}, map[uint32]*resource{}
}

// inBackground returns the version of a function for processes.
func inBackground(f hostFunction) hostFunction {
	layout, plain := layouts[f.name], f
	switch layout {
	case "":
	case "h-":
		f.do = func(_ context.Context, h *host) (int64, error) {
			closeIn(h.process.handles, h.take())
			return 0, nil
		}
	case "c-":
		f.do = func(ctx context.Context, h *host) (int64, error) {
			closeIn(h.process.connections, uint32(h.args[0]))
			return plain.do(ctx, h)
		}
	default:
		f.effect = isConstant
		f.do = func(_ context.Context, h *host) (int64, error) { return pending, h.process.begin(plain, layout) }
	}
	return f
}

// begin starts a call, and leaves its number as the result.
func (b *backgroundCalls) begin(f hostFunction, layout string) (err error) {
	c := &call{hostFunction: f, opens: layout[len(layout)-1] == '+'}
	if len(b.calls) >= maxCalls || b.main.spec.Process.Waiting() >= 1<<20 {
		return capability.Errorf(capability.Exhausted, "the process has %d calls in progress, which is the limit", maxCalls)
	}
	if len(b.main.args) > 0 {
		c.first = uint32(b.main.args[0])
	}
	if c.on, err = b.resourceFor(layout[0], c.first); err != nil {
		return err
	}
	if c.on.busy != nil {
		return invalidArgument("another call for %d is in progress", c.first)
	}
	defer func() {
		if err != nil {
			b.main.work.charges.buffers.Give(c.charged)
		}
	}()
	if err := b.copyArguments(c, layout); err != nil {
		return err
	}
	if c.number = b.newNumber(); c.opens {
		if err := b.addHandle(c); err != nil {
			return err
		}
	}
	if c.seemsQuick() {
		c.news = make(chan struct{}, 1)
	}
	c.ctx, c.cancel = context.WithCancel(b.life)
	b.held.Add(c.held)
	b.main.work.turn.serve()
	b.calls[c.number], c.on.busy, b.main.number = c, c, int64(c.number)
	select {
	case b.next <- c:
	default:
		b.workers.Go(func() { b.work(c) })
	}
	return nil
}

func (b *backgroundCalls) newNumber() uint32 {
	for {
		if b.last = b.last%math.MaxInt32 + 1; b.calls[b.last] == nil && b.handles[b.last] == nil {
			return b.last
		}
	}
}

// resourceFor returns what the first argument of a call names, or else a new resource.
func (b *backgroundCalls) resourceFor(kind byte, number uint32) (*resource, error) {
	switch {
	case kind == 'h' && b.handles[number] == nil:
		return nil, invalidArgument("no request or blob with the number %d is open", number)
	case kind == 'h':
		return b.handles[number], nil
	case kind == 'c' && b.connections[number] != nil:
		return b.connections[number], nil
	case kind == 'c' && len(b.connections) >= capability.MaxProcessConnections:
		return nil, capability.Errorf(capability.Exhausted,
			"the process has %d connections to databases, which is the limit; call SetMaxOpenConns", len(b.connections))
	}
	r := &resource{host: host{engine: b.main.engine, spec: b.main.spec}}
	if kind == 'c' {
		b.connections[number], r.sql.functions.Call = r, r.ask
	}
	return r, nil
}

// addHandle reserves the number of a call for what it opens.
func (b *backgroundCalls) addHandle(c *call) error {
	if len(b.handles) >= maxHandles {
		for number, r := range b.handles {
			if r.busy == nil && len(r.answered) > 0 { // Go needs no Close after the end of a response
				closeIn(b.handles, number)
			}
		}
	}
	if len(b.handles) >= maxHandles {
		return capability.Errorf(capability.Exhausted, "%d requests and blobs are open, which is the limit: close some", maxHandles)
	}
	b.handles[c.number] = c.on
	return nil
}

var errHeld = capability.Errorf(capability.Exhausted,
	"the calls in progress have more than %d MiB of arguments and results; make fewer at once", maxHeld>>20)

func (b *backgroundCalls) copyArguments(c *call, layout string) error {
	from, memory := b.main, &copied{}
	args := make([]uint64, 0, len(c.params))
	for _, kind := range layout {
		switch kind {
		case 'n', 'c':
			args = append(args, uint64(from.takeLong()))
		case 'h':
			from.take()
			args = append(args, c.on.handle)
		case 'r':
			given := from.bytes("an argument", maxHeld)
			if c.held += int64(len(given)); b.held.Load()+c.held > maxHeld {
				return errHeld
			}
			if err := from.work.take(from.ctx, from.work.charges.buffers, chargeFor(given)); err != nil {
				return capability.Errorf(capability.Exhausted, "%v", err)
			}
			c.charged += chargeFor(given)
			args = append(args, uint64(len(memory.bytes)), uint64(len(given)))
			memory.bytes = append(memory.bytes, given...)
		case 'w':
			c.at = uint32(from.args[0])
			c.written = make([]byte, min(len(from.bytes("the buffer", math.MaxInt32)), maxWritten))
			args, memory.bytes = append(args, 0, uint64(len(c.written))), c.written
		}
	}
	c.on.memory, c.on.args, c.on.refused, c.on.computed, c.on.number = memory, args, nil, 0, 0
	return from.refused
}

// work runs calls until there are enough idle workers.
func (b *backgroundCalls) work(c *call) {
	for ; c != nil; b.spare.Add(-1) {
		began := time.Now()
		c.value, c.err = b.main.engine.guarded(c.ctx, c.hostFunction, &c.on.host)
		c.took = time.Since(began)
		size := int64(len(c.on.result))
		if c.held += size; b.held.Add(size) > maxHeld && size > keptSQL {
			c.on.result, c.err = nil, errHeld.AfterCommit("this one has run, but its result is lost")
		}
		b.main.work.charges.buffers.Add(chargeFor(c.on.result))
		c.charged += chargeFor(c.on.result)
		if c.done.Store(true); !c.awaited.Load() {
			b.main.spec.Process.Post(live.Finished, c.number)
		}
		wake.Up(c.news)
		if c = nil; b.spare.Add(1) <= spareWorkers {
			c = <-b.next
		}
	}
}

// ask calls a function of the guest for the statement in progress.
func (r *resource) ask(ctx context.Context, values capability.Values) (capability.Values, error) {
	q := &question{values, make(chan capability.Values, 1)}
	r.busy.question.Store(q)
	wake.Up(r.busy.news)
	r.spec.Process.Post(live.Finished, r.busy.number)
	select {
	case answer := <-q.answer:
		return answer, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// takeCall takes the number of a call.
func (b *backgroundCalls) takeCall() (*call, error) {
	number := b.main.take()
	if b.calls[number] == nil {
		return nil, invalidArgument("no call with the number %d is in progress", number)
	}
	return b.calls[number], nil
}

func callFinish(_ context.Context, h *host) (int64, error) {
	c, err := h.process.takeCall()
	switch {
	case err != nil:
		return 0, err
	case c.done.Load() || c.doneSoon():
		return h.process.finish(c)
	case c.question.Load() == nil:
		return pending, nil
	}
	h.result = c.question.Load().values
	return asking, nil
}

// finish makes the outcome of a call that of the guest's last one.
func (b *backgroundCalls) finish(c *call) (int64, error) {
	h, r := b.main, c.on
	delete(b.calls, c.number)
	b.held.Add(-c.held)
	h.work.charges.buffers.Give(c.charged)
	h.result, h.number, h.sql.code = r.result, r.number, r.sql.code
	r.result, r.sql.buffer, r.memory, r.busy = nil, nil, nil, nil
	h.work.chargeLater(r.computed)
	if c.written != nil && c.err == nil && c.value > 0 {
		h.memory.Write(c.at, c.written[:c.value])
	}
	if c.opens && c.err == nil && !r.closed {
		r.handle, r.cancel = uint64(c.value), c.cancel
		return int64(c.number), nil
	}
	switch c.cancel(); {
	case r.closed:
		r.close()
	case c.opens:
		closeIn(b.handles, c.number)
	case c.name == "blob_commit":
		closeIn(b.handles, c.first)
	case c.name == "sql_run":
		h.sql.note(c.first, len(r.sql.transactions) > 0)
		r.quick = len(r.sql.transactions) > 0 && c.took < quickCall
	}
	return c.value, c.err
}

func callAnswer(_ context.Context, h *host) (int64, error) {
	c, err := h.process.takeCall()
	h.refuse(err)
	answer := h.bytes("the result of the function", capability.MaxArguments)
	if h.refused != nil {
		return 0, h.refused
	}
	if q := c.question.Swap(nil); q != nil {
		q.answer <- slices.Clone(answer)
	}
	return 0, nil
}

func callCancel(_ context.Context, h *host) (int64, error) {
	c, err := h.process.takeCall()
	if err == nil {
		c.on.interrupt()
	}
	return 0, err
}

func (r *resource) interrupt() {
	if r.busy != nil {
		r.busy.cancel()
	}
	if r.cancel != nil {
		r.cancel()
	}
}

// closeIn closes a resource, at the latest when its call is finished.
func closeIn(all map[uint32]*resource, number uint32) {
	r := all[number]
	if r == nil {
		return
	}
	delete(all, number)
	r.interrupt()
	if r.closed = true; r.busy == nil {
		r.close()
	}
}

// close ends all calls, and waits for them.
func (b *backgroundCalls) close() {
	b.end()
	close(b.next)
	b.workers.Wait()
	for _, c := range b.calls {
		c.on.close()
	}
	for _, r := range b.handles {
		r.close()
	}
	for _, r := range b.connections {
		r.close()
	}
}
