package agent

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/errtext"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// workAgain is the pause after a worker could not reach its queue or subject.
const workAgain = 250 * time.Millisecond

// worker runs a fresh guest for each job or message of an instance. jobs.go and messages.go say
// where they come from. The guests share the node's memory with those that answer HTTP requests.
type worker struct {
	*instance

	agent    *Agent
	spec     *pb.InstanceSpec
	pool     *wasm.Pool
	session  *capability.Session // with the grant of the spec's queue or subject
	memory   budget.Account
	consumer script.Consumer

	// life ends when the guests must end. They get some time after the instance is stopped.
	life    context.Context //nolint:containedctx // the guests outlast the call that starts them
	running sync.WaitGroup
	hurried <-chan struct{} // closed by hurry, or when the agent ends
	hurry   func()          // ends the wait for running jobs

	failing string // the last error of the source that the log has; only the supervisor uses it
}

// work runs the guests of a worker until the instance is stopped, or must pause.
func (s *supervisor) work() end {
	if !s.agent.contact.await(s.instance) {
		return end{}
	}
	ctx, over := s.agent.contact.during(s.instance)
	defer over()
	w, err := s.openWorker(ctx)
	if err != nil {
		return s.holds(ctx, s.notBegun(err))
	}
	defer w.pool.Close()
	defer w.session.Close()
	defer s.agent.guests.calls.forget(s.id)
	defer s.out.flush()

	life, interrupt := context.WithCancelCause(context.WithoutCancel(ctx))
	defer interrupt(nil)
	hurried, hurry := context.WithCancel(s.agent.life)
	defer hurry()
	w.life, w.hurried, w.hurry = life, hurried.Done(), hurry
	s.worker.Store(w)
	go w.limit(ctx, interrupt) // ends with life
	announce := func() { s.announce(running(s.rec.Load(), s.restarts)) }
	if w.spec.GetQueue() != "" {
		announce()
		w.takeJobs(ctx)
	} else {
		w.takeMessages(ctx, announce)
	}
	if s.ctx.Err() == nil {
		return s.holds(ctx, end{began: true, err: context.Cause(ctx)})
	}
	return end{began: true}
}

// openWorker returns an error if the module can't run, long before the first job needs it.
func (s *supervisor) openWorker(ctx context.Context) (*worker, error) {
	g, spec := s.agent.guests, s.rec.Load().GetSpec()
	grant, err := capability.WorkGrant(spec)
	if err != nil {
		return nil, err
	}
	w := &worker{instance: s.instance, agent: s.agent, spec: spec, memory: budget.Account{App: s.owner()}}
	if settings := s.module.Script(); settings != nil {
		w.consumer = settings.Consumer
	}
	w.pool, err = g.newPool(ctx, s.instance, s.module, s.trial("queue"))
	caller := capability.CallerOf(s.id, spec)
	w.session = capability.NewSession(caller, []*capability.Grant{grant}, g.providers, g.calls)
	return w, err
}

// trial returns the spec of the guest that shows whether a module can run. A script must have its
// handler only when a deploy starts it: what has run before must come back.
func (s *supervisor) trial(handler string) wasm.Spec {
	if s.rec.Load().GetSpec().GetTryFirst() && s.isStarting() && !s.relocated {
		return wasm.Spec{Handler: handler}
	}
	return wasm.Spec{}
}

// limit interrupts the guests some time after ctx has ended. A deploy, an update or a drain lets
// them finish.
func (w *worker) limit(ctx context.Context, interrupt context.CancelCauseFunc) {
	select {
	case <-ctx.Done():
	case <-w.life.Done():
		return
	}
	if w.ctx.Err() == nil { // the instance must not run twice
		interrupt(context.Cause(ctx))
		return
	}
	if letsFinish(context.Cause(w.ctx)) {
		select {
		case <-time.After(fact.JobsWithin(w.spec)):
		case <-w.hurried:
		case <-w.life.Done():
		}
	}
	retry.Pause(w.life, lastRequests)
	interrupt(errClosed)
}

// letsFinish reports whether an instance was stopped by an order that lets its work finish.
func letsFinish(cause error) bool {
	order, ok := errors.AsType[*stopRequest](cause)
	return ok && order.finishWithin > 0
}

// failed says in the instance's log why it gets no work, once for each reason. Then it pauses.
func (w *worker) failed(ctx context.Context, doing string, err error) {
	if ctx.Err() == nil && err.Error() != w.failing {
		w.failing = err.Error()
		w.out.remark("can't %s; retrying: %s", doing, clip(w.failing))
	}
	retry.Pause(ctx, workAgain)
}

// task is what one guest of a worker does.
type task struct {
	id        string // marks its lines in the log; may be empty
	what      string // for the log
	input     []byte
	variables map[string]string
	batch     []*native.Job // nil for a message

	ctx    context.Context //nolint:containedctx // ends when the guest must end
	cancel context.CancelCauseFunc
}

func (w *worker) newTask(id, what string, input []byte, variables map[string]string) *task {
	t := &task{id: id, what: what, input: input, variables: variables}
	t.ctx, t.cancel = context.WithCancelCause(w.life)
	return t
}

// Responding implements [budget.Guest].
func (*task) Responding() (since time.Time, ok bool) { return since, false }

// End implements [budget.Guest].
func (t *task) End(cause error) { t.cancel(cause) }

// start waits for memory, and runs a guest in the background. It passes the guest's end to done.
// If the node has no memory, it returns an error and doesn't call done.
func (w *worker) start(t *task, done func(end)) error {
	claim, err := w.agent.handlers.memory.Admit(t.ctx, &w.memory, w.spec.GetMemoryLimitBytes(), t)
	if err != nil {
		defer t.cancel(nil)
		return causeOr(t.ctx, errNoMemory)
	}
	w.running.Go(func() {
		defer t.cancel(nil)
		e := w.run(t, claim)
		claim.Release()
		done(e)
	})
	return nil
}

var errNoMemory = errors.New("the node is short of memory: raise --max-memory, or lower --concurrency")

// run runs the guest of a task. A failure includes what the guest has printed about it.
func (w *worker) run(t *task, memory wasm.Budget) (e end) {
	g := w.agent.guests
	session := g.openSession(w.instance)
	defer g.closeSession(w.instance, session)
	times := &timing{out: w.out, id: t.id, began: time.Now()}
	times.watch(session)
	defer func() { times.recordRun(t.what, e) }()
	stdout, stderr := wholeLines{to: writer{w.out, streamStdout, t.id}}, wholeLines{to: writer{w.out, streamStderr, t.id}}
	defer stdout.close()
	defer stderr.close()
	var words lastWords
	env := map[string]string{}
	maps.Copy(env, w.env())
	maps.Copy(env, t.variables)
	s := w.guestSpec(wasm.Spec{
		Session: session, Stdin: bytes.NewReader(t.input), Stdout: &stdout, Stderr: io.MultiWriter(&stderr, &words), Env: env,
		Budget: memory, Owner: w.owner(), Batch: t.batch,
	})
	ctx, clock := withTimeLimit(t.ctx, w.spec)
	defer clock.stop()
	guest := w.pool.Reuse(ctx, s)
	if guest == nil {
		err := g.instantiate(ctx, w.instance, w.pool.Loads(), func(ctx context.Context) (err error) {
			guest, err = w.pool.Instantiate(ctx, s)
			return err
		})
		if err != nil {
			return w.notBegun(err)
		}
	}
	clock.start()
	g.begin(w.instance, guest)
	times.begin(guest)
	e = g.run(ctx, w.instance, guest)
	if line := words.String(); e.failed() && !e.interrupted() && line != "" {
		e.why = w.shown(e.why + ": " + line)
	}
	return e
}

// lastWords keeps the message on standard error that best explains a failure, without its stack.
// That is the last one, or else a panic.
type lastWords struct {
	line, kept []byte
	reader     errtext.Reader
}

// Write implements [io.Writer].
func (l *lastWords) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		l.line = append(l.line, part[:min(len(part), longestHeld-len(l.line))]...)
		if part[len(part)-1] == '\n' {
			l.endLine()
		}
	}
	return len(p), nil
}

func (l *lastWords) endLine() {
	part := l.reader.Next(l.line)
	if errtext.IsTraceback(l.line) { // the line before it may be no error
		part = errtext.Unrelated
	}
	if (part == errtext.Unrelated || part == errtext.Repetition) && !bytes.HasPrefix(l.kept, []byte("panic: ")) {
		l.reader, part = errtext.Begin(l.line)
		l.kept = l.kept[:0]
	}
	if part == errtext.Message && len(l.kept) < longestHeld {
		l.kept = errtext.Append(l.kept, l.line)
	}
	l.line = l.line[:0]
}

func (l *lastWords) String() string {
	l.endLine()
	return strings.ReplaceAll(string(l.kept), "\x00", "")
}
