package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// callerWithin is how long a run of `exec` goes on without a call. That outlasts an election, and
	// ends a pause before the ingress gives up its requests.
	callerWithin = 30 * time.Second
	// execPoll is how long a call waits for output.
	execPoll = 500 * time.Millisecond
	// The guest waits while its caller lacks this many bytes or parts of the output.
	execBytes, execParts = 256 << 10, 2048
	// unreadKept is how long the last output waits for a caller, who may be in a pager.
	unreadKept = 10 * time.Minute
)

var errNoCaller = fmt.Errorf("it was stopped, because nobody has read its output for %s", callerWithin)

// attachment connects a run of `exec` with its caller. Arguments and output may have passwords, so
// they are only here, and in no record or log.
type attachment struct {
	memory *ram.Account
	given  chan struct{} // closed when the input has arrived
	called chan struct{} // has a token after each call
	result end           // only the supervisor uses it

	mu       sync.Mutex // guards the fields below
	input    *pb.ExecInput
	stdin    *bytes.Reader // what is left of the input, also after Exec
	unread   []*pb.ExecOutput
	size     int    // of unread, in bytes
	received uint64 // how many bytes came before unread
	end      *pb.ExecEnd
	changed  chan struct{} // closed at the next change
}

func newAttachment(memory *ram.Budget, app string) *attachment {
	return &attachment{
		memory: memory.Open(ram.Use{App: app, For: ram.Messages, Heap: true}),
		given:  make(chan struct{}), called: make(chan struct{}, 1), changed: make(chan struct{}),
	}
}

// runAttached waits for the arguments, and runs the guest. No process pauses before they arrive.
// Only the caller learns of a failure: its text may quote them, and it is no problem of the app.
func (s *supervisor) runAttached() end {
	at := s.out.attached
	if s.isStarting() {
		s.announce(running(s.rec.Load(), 0))
	}
	if s.module.Script() != nil && !s.rec.Load().GetSpec().GetProcess() {
		at.result.why = "a script without `process: true` has only handlers, and no program to run"
		return end{}
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	watching.Go(func() { at.watchCaller(ctx, s.stop) })
	select {
	case <-at.given:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return end{}
	}
	at.result = s.runOnce()
	e := at.result
	e.why = ""
	return e
}

// watchCaller calls stop if the calls cease before ctx ends.
func (at *attachment) watchCaller(ctx context.Context, stop func(error)) {
	for {
		select {
		case <-at.called:
		case <-time.After(callerWithin):
			stop(errNoCaller)
			return
		case <-ctx.Done():
			return
		}
	}
}

// connect gives a guest the caller's input and output, unless at is nil. Its writes end with ctx.
func (at *attachment) connect(ctx context.Context, s *wasm.Spec) {
	if at == nil {
		return
	}
	at.mu.Lock()
	defer at.mu.Unlock()
	for _, arg := range at.input.GetArgs() {
		s.Args = append(s.Args, string(arg))
	}
	s.Attached, s.Stdin = true, at.stdin
	s.Stdout, s.Stderr = attachedWriter{at, streamStdout, ctx.Done()}, attachedWriter{at, streamStderr, ctx.Done()}
}

// attachedWriter is stdout or stderr of a run of `exec`.
type attachedWriter struct {
	to     *attachment
	stream byte
	ended  <-chan struct{}
}

// Write waits while the caller is behind.
func (w attachedWriter) Write(p []byte) (written int, _ error) {
	for at := w.to; ; {
		at.mu.Lock()
		if n := min(len(p)-written, execBytes-at.size); n > 0 && len(at.unread) < execParts {
			at.addLocked(w.stream, p[written:written+n])
			written += n
		}
		changed := at.changed
		at.mu.Unlock()
		if written == len(p) {
			return written, nil
		}
		select {
		case <-changed:
		case <-w.ended:
			return written, errClosed
		}
	}
}

// remark adds a line of the agent without waiting. It drops the line if the caller is far behind.
func (at *attachment) remark(line string) {
	at.mu.Lock()
	defer at.mu.Unlock()
	if at.size < 2*execBytes && at.end == nil {
		at.addLocked(streamAgent, []byte(line+"\n"))
	}
}

func (at *attachment) addLocked(stream byte, p []byte) {
	if n := len(at.unread); n == 0 || at.unread[n-1].GetStream() != streamNames[stream] {
		at.unread = append(at.unread, &pb.ExecOutput{Stream: streamNames[stream]})
	}
	last := at.unread[len(at.unread)-1]
	last.Data, at.size = append(last.Data, p...), at.size+len(p)
	at.changedLocked()
}

func (at *attachment) changedLocked() {
	at.memory.Set(int64(at.size + len(at.input.GetStdin())))
	close(at.changed)
	at.changed = make(chan struct{})
}

// execEnd returns what the caller learns about an instance that has ended.
func (i *instance) execEnd() *pb.ExecEnd {
	e := i.out.attached.result
	why := cmp.Or(e.why, i.rec.Load().GetLastError(), causeOr(i.ctx, errStopped).Error())
	switch {
	case e.exited:
		return &pb.ExecEnd{ExitCode: e.code}
	case i.failure != nil:
		why = i.failure.Message
	}
	return &pb.ExecEnd{Error: strings.ToValidUTF8(why, "\uFFFD")}
}

// finish forgets the input, and ends the output.
func (at *attachment) finish(e *pb.ExecEnd) {
	at.mu.Lock()
	defer at.mu.Unlock()
	at.input, at.stdin, at.end = nil, nil, e
	at.changedLocked()
	time.AfterFunc(unreadKept, func() {
		at.mu.Lock()
		defer at.mu.Unlock()
		if at.size > 0 {
			at.unread, at.size = nil, 0
			at.end = &pb.ExecEnd{Error: fmt.Sprintf("its last output is lost, because nobody has read it for %s", unreadKept)}
			at.changedLocked()
		}
	})
}

// ExchangeExec implements the RPC of that name.
func (s *agentService) ExchangeExec(ctx context.Context, req *pb.ExchangeExecRequest) (*pb.ExchangeExecResponse, error) {
	a, id := s.agent, req.GetInstanceId()
	a.mu.Lock()
	out, i := a.outputs[id], a.live[id]
	a.mu.Unlock()
	if out == nil || out.attached == nil {
		return nil, a.self.notFound(id)
	}
	if err := validateInput(req.GetCall().GetInput()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if i != nil && req.GetCall().GetStop() {
		i.stop(stoppedBy(ctx))
	}
	return &pb.ExchangeExecResponse{Answer: out.attached.exchange(ctx, req.GetCall())}, nil
}

func validateInput(in *pb.ExecInput) error {
	switch args := slices.Concat(in.GetArgs()...); {
	case len(in.GetArgs()) > fact.MaxArgs || len(args) > fact.MaxSpecBytes || len(in.GetStdin()) > fact.MaxExecInput:
		return errors.New("the arguments or the input are too long")
	case slices.Contains(args, 0):
		return errors.New("an argument contains a zero byte, which WASI does not support")
	}
	return nil
}

// exchange serves one call, which may be late or repeated.
func (at *attachment) exchange(ctx context.Context, call *pb.ContinueExecRequest) *pb.ContinueExecResponse {
	wake.Up(at.called)
	at.accept(call)
	ctx, cancel := context.WithTimeout(ctx, execPoll)
	defer cancel()
	for {
		resp, changed := at.pending()
		if len(resp.GetOutput()) > 0 || resp.GetEnd() != nil {
			return resp
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return resp
		}
	}
}

// accept keeps the first input, and forgets the output that the caller has.
func (at *attachment) accept(call *pb.ContinueExecRequest) {
	at.mu.Lock()
	defer at.mu.Unlock()
	if call.GetInput() != nil && at.end == nil && !wake.Closed(at.given) {
		at.input, at.stdin = call.GetInput(), bytes.NewReader(call.GetInput().GetStdin())
		close(at.given)
	}
	for len(at.unread) > 0 && at.received < call.GetReceived() {
		first := at.unread[0]
		n := min(uint64(len(first.GetData())), call.GetReceived()-at.received)
		at.received, at.size = at.received+n, at.size-int(n)
		if first.Data = first.GetData()[n:]; len(first.GetData()) == 0 {
			at.unread[0], at.unread = nil, at.unread[1:]
		}
	}
	at.changedLocked()
}

func (at *attachment) pending() (_ *pb.ContinueExecResponse, changed <-chan struct{}) {
	at.mu.Lock()
	defer at.mu.Unlock()
	resp := &pb.ContinueExecResponse{}
	for _, part := range at.unread { // a part may grow, but its bytes never change
		resp.Output = append(resp.Output, &pb.ExecOutput{Stream: part.GetStream(), Data: part.GetData()})
	}
	if len(at.unread) == 0 {
		resp.End = at.end
	}
	return resp, at.changed
}
