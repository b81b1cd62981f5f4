package native

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// Run is the host's state while a guest loads its script, or handles one request, job or schedule.
// Nothing of it lasts longer: a snapshot contains only the guest's memory.
type Run struct {
	Guest
	Library

	// Ctx ends with the run.
	Ctx context.Context //nolint:containedctx // functions get nothing else
	// Loading says that the script's top level runs. All later guests begin with what it remembers.
	Loading bool
	// BeforeSnapshot says that the guest may become a snapshot: it loads, or is being warmed.
	BeforeSnapshot bool

	Settings *script.Settings
	// Env has the variables and secrets, and describes the job.
	Env map[string]string
	// Session is nil while the script loads. See [Run.Granted].
	Session *capability.Session
	Links   *links.Links // may be nil
	// Components are those of the script's app. They may be nil.
	Components Components
	// Request and Response are nil unless the guest answers a request. Response must not be used
	// after [Guest.EndResponse].
	Request  *http.Request
	Response http.ResponseWriter
	// Stdin has the data of a job or a message. It may be nil.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Batch has the jobs of a queue, and replaces Stdin. It may be nil.
	Batch []*Job
	// MemoryLimit is that of the guest in bytes. No result can be larger.
	MemoryLimit int
	// Buffers is charged with what the host holds for the run. It may be nil.
	Buffers *ram.Account
	// Process is nil unless the script runs as one. It has a single run.
	Process *Process

	// Classes are those of the objects that the script may call, by binding.
	Classes map[string]fact.Class
	// Object is nil unless the script runs as one, or answers the call of an entrypoint.
	Object *objects.Guest

	// Streaks belongs to the script, and outlasts the run.
	Streaks *Streaks

	tickets      tickets
	held, inCall int // bytes
	states       []any
}

// Process has what only a process gets.
type Process struct {
	*live.Guest

	Args []string
	// Attached says that a user gets the output, and not a log.
	Attached bool
	// Memory has its databases in memory, under the id [capability.MemoryProvider].
	Memory *capability.Session

	// Shared is the same for the main process and all its children.
	Shared *Shared
	// Seat is 0 for the main process. Children that run at the same time have different ones, from 1.
	Seat int
	// Start runs a child in another goroutine until it exits or ctx ends, which must derive from the
	// run's. It returns an error if the process has too many children.
	Start func(ctx context.Context, c Child) error
}

// MaxChildren is how many children a process can have at a time, including theirs.
const MaxChildren = 16

// Shared has the counters of a process with its children.
type Shared struct {
	// Held is how many bytes the host keeps for them; see [Run.Hold].
	Held atomic.Int64
	// Connections is the number of their last connection to a file of SQLite. They have one session.
	Connections atomic.Uint32

	work workQueue
}

// Child is another guest of a process's script.
type Child struct {
	Guest *live.Guest
	// Prepare gets the child's run before it begins.
	Prepare func(*Run)
	// Ended is called once, after the child and its own children have released everything. failure
	// says why it has no exit code.
	Ended func(code int, failure error)
}

// Job is a job in a batch.
type Job struct {
	ID      string
	Attempt int
	Data    []byte

	// Done says that the job has succeeded, even if the run fails.
	Done bool
	// Delay replaces the backoff before the next attempt, unless it is nil.
	Delay *time.Duration
}

// Library is the TypeScript in the guest.
type Library interface {
	// Ask calls an export with a number. The result is like an argument of a [Call], or nil if the
	// export throws.
	Ask(name string, number int) any
}

// AssetsComponent stands for the instance's own assets. No component can have that name.
const AssetsComponent = "(assets)"

// Components carries calls within the cluster, after [capability.Session.MayCall] has allowed them.
// Any goroutine may call its methods.
type Components interface {
	// Fetch lets a service answer a request.
	Fetch(ctx context.Context, service string, cause fact.Cause, r *capability.HTTPRequest) (*capability.HTTPResponse, error)
	// Send calls an object, or an entrypoint of a service. It takes the call's stream.
	Send(ctx context.Context, service string, c *objects.Call) (objects.Message, error)
}

// Guest is what the runtime does for the functions of a guest.
type Guest interface {
	// Yield lets other guests compute if this one has computed long enough. It doesn't return if
	// the run is over. Long work calls it at least every millisecond; it costs about 50 ns.
	Yield()
	// Block runs a function that waits, such as a call of the session. The script doesn't go on
	// meanwhile. Block doesn't return if the run is over then.
	Block(wait func())
	// RunSQL is like Block, for the statements of an object. With the given context, they compute as
	// a part of the guest.
	RunSQL(run func(context.Context))
	// Charge counts what providers have computed during the session's last calls as the guest's
	// time.
	Charge(computed time.Duration)
	// SideTurn is for [Run.Beside].
	SideTurn() SideTurn
	// Computed returns the CPU time of the guest.
	Computed() time.Duration
	// Drew notes that the script gets secret random numbers. Such a guest can't become a snapshot.
	Drew()
	// Upgrade answers the request with status 101 and the header of Response. notify is called from
	// any goroutine when the socket may be ready.
	Upgrade(notify func()) (*sockets.Socket, error)
	// EndResponse says that the response is complete, or why it can't be. The client gets it, even
	// if the script goes on.
	EndResponse(failure error)
	// Reserve charges bytes to the run's Buffers. It waits like Block if the node is short of memory.
	Reserve(bytes int) error
	// MemoryUsed returns the size of the guest's memory in bytes.
	MemoryUsed() int
	// MemoryOfOthers returns how many bytes of the limit the other guests of a process have.
	MemoryOfOthers() int
	// MemoryRefusals returns how often the limit has kept that memory from growing.
	MemoryRefusals() int
	// Files returns the guest's file system. A process shares it with its children, so a function
	// must call Files before it uses an open file, and outside of Block. The others then wait for the
	// files until the function has returned.
	Files() *files.FS
	// WithoutFiles is like Block, for a function that has called Files. The others may use the files
	// meanwhile.
	WithoutFiles(wait func())
	// AbandonFiles runs a function that abandons the open files of a run that is over.
	AbandonFiles(abandon func())
	// AwaitFiles waits until the files that a process has closed are stored. A row or a job may name
	// them. Any goroutine may call it.
	AwaitFiles(ctx context.Context) error
}

// Cause returns the request for which the script works.
func (r *Run) Cause() fact.Cause {
	if r.Object != nil {
		return r.Object.Cause
	}
	return fact.CauseOf(r.Request)
}

// App returns the app of a script, or "" while it loads.
func (r *Run) App() string {
	if r.Session == nil {
		return ""
	}
	caller := r.Session.Caller()
	return caller.Database()
}

// GuestOfSession returns the run's [capability.Connection].Guest. The node's own connections in the
// session of a process have 0.
func (r *Run) GuestOfSession() int {
	if r.Process == nil {
		return 0
	}
	return r.Process.Seat + 1
}

// Commit passes on the writes of an object. If that fails, it ends the guest.
func (r *Run) Commit() {
	if o := r.Object; o != nil && o.Storage != nil && o.Storage.Busy() {
		r.Block(func() { _ = o.CheckStorage(o.Storage.Commit(r.Ctx)) }) // an error resets the object
	}
}

// Granted returns the session, or an error while the script loads. In an object, it first waits
// until the writes so far are replicated.
func (r *Run) Granted() (*capability.Session, error) {
	if r.Commit(); r.Object != nil {
		r.Block(func() { _ = r.Object.Gate()(r.Ctx) }) // an error resets the object
	}
	return r.GrantedLater()
}

// GrantedLater is like Granted, for a session that only a [Later] uses. That waits by itself.
func (r *Run) GrantedLater() (*capability.Session, error) {
	if err := r.InHandler("use a binding or fetch"); err != nil {
		return nil, err
	}
	if r.Session == nil {
		return nil, capability.Errorf(capability.UnknownGrant, "this instance has no grants")
	}
	return r.Session, nil
}

// InHandler returns an error while the script loads.
func (r *Run) InHandler(action string) error {
	if r.Loading {
		return Errorf("Error", "a script can't %s while it loads: do that in a handler, such as fetch", action)
	}
	return nil
}

// Random must be called before a function returns anything secret and random, such as a key. It
// returns an error while the script loads, as all guests would remember the same result.
func (r *Run) Random() error {
	if err := r.InHandler("generate random values"); err != nil {
		return err
	}
	r.Drew()
	return nil
}

// Grown is like Yield, for a function whose result has grown to so many bytes. It ends the function
// with a RangeError if the guest can't have room for them.
func (r *Run) Grown(bytes int) {
	if r.Yield(); bytes > r.MemoryLimit {
		panic(refusal{RangeError("the result needs more than %d MiB: use less data at once, or raise --memory", r.MemoryLimit>>20)})
	}
	if err := r.HoldInCall(bytes); err != nil {
		panic(refusal{err})
	}
}

// Compute runs a library's function that can't call Yield, and that ends by itself within a second.
// It returns the context's error if the run is over first. So work must not use the call's bytes.
func (r *Run) Compute(work func()) error {
	err := r.await(start(work))
	r.Yield()
	return err
}

// ComputeLong is like [Run.Compute] for work that takes seconds. Another guest gets this one's turn
// meanwhile, so the caller must limit how much of such work runs on the node.
func (r *Run) ComputeLong(work func()) (err error) {
	began, done := time.Now(), start(work) // first, because Block may end the guest at once
	var took time.Duration
	r.Block(func() { err, took = r.await(done), time.Since(began) })
	r.Charge(took)
	return err
}

// start runs work. The channel then receives what work has panicked with, or nil.
func start(work func()) <-chan any {
	done := make(chan any, 1)
	go func() {
		defer func() { done <- recover() }()
		work()
	}()
	return done
}

func (r *Run) await(done <-chan any) error {
	select {
	case p := <-done:
		if p != nil {
			panic(p)
		}
		return nil
	case <-r.Ctx.Done():
		return r.Ctx.Err()
	}
}

// State returns the run's only value of a type, which is zero at first. If it has a method Close(),
// that is called when the run has ended and each [Later] has returned.
func State[T any](r *Run) *T {
	for _, s := range r.states {
		if found, ok := s.(*T); ok {
			return found
		}
	}
	s := new(T)
	r.states = append(r.states, s)
	return s
}

// Close closes the values of [State].
func (r *Run) Close() {
	r.dropTickets()
	for _, s := range r.states {
		if c, ok := s.(interface{ Close() }); ok {
			c.Close()
		}
	}
	r.states = nil
	if r.Process != nil {
		r.Process.Shared.Held.Add(int64(-r.held))
		r.held = 0
	}
}
