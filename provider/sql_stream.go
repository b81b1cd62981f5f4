package provider

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

const (
	// callPart is the largest part of a call in one message, and maxCall more than a valid call has.
	callPart = 1 << 20
	maxCall  = capability.MaxStatement + capability.MaxLargeArguments + capability.MaxSequenceBytes + 2*callPart
)

// streamLink is a connection on another node.
type streamLink struct {
	conn    *sqlConn
	to      peer
	dialect capability.Dialect

	stream grpc.BidiStreamingClient[pb.RunSQLRequest, pb.RunSQLResponse] // nil before the first call
	life   context.Context                                               //nolint:containedctx // of the stream
	end    context.CancelCauseFunc
	grant  *capability.Grant // the last one that was sent

	spool    capability.Spool // of the statement in progress
	endPings func()           // nil unless a transaction of a process pauses
}

var errMoved = errors.New("the node doesn't answer, and the cluster has replaced it")

func (l *streamLink) run(ctx context.Context, e *entry, call replica.Call, s capability.Statement) answer {
	h := l.conn.host
	if l.life == nil {
		l.life, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	}
	defer context.AfterFunc(ctx, func() { l.end(ctx.Err()) })()
	defer retry.Watch(func() {
		if l.replaced() {
			l.end(errMoved)
		}
	})()
	l.stopPinging()
	l.spool = s.Spool
	resp, sent, err := l.exchange(l.encode(call, s))
	for err == nil && resp.GetQuestion() != nil && s.Functions.Call != nil {
		var result capability.Values
		if result, err = s.Functions.Call(l.life, resp.GetQuestion()); err == nil {
			resp, _, err = l.exchange(&pb.SQLCall{CallId: call.ID[:], Arguments: result})
		}
	}
	if err != nil {
		h.databasesLeader.Forget(l.to.id)
		failure, answered := fromWire(err)
		if cause := context.Cause(l.life); cause != nil {
			failure = capability.FromError(cause)
		}
		if sent && !answered {
			return answer{err: capability.Errorf(capability.Timeout, "the connection to another node was lost: %w", failure),
				again: true}
		}
		return answer{err: capability.Errorf(capability.Unavailable, "%w", failure), again: true}
	}
	if state := capability.SQLStateOf(resp.GetState()); state != nil {
		*s.State = *state
	}
	a := answerOf(resp)
	if a.Rest = s.Spool; a.InTransaction && e.databases && resp.GetState().GetPatient() {
		l.ping(e.def.Settings.Timeout)
	}
	switch {
	case !e.databases:
	case a.again:
		h.databasesLeader.Forget(l.to.id)
	default:
		h.databasesLeader.Remember(l.to.id)
	}
	return a
}

func (l *streamLink) replaced() bool {
	h := l.conn.host
	e, err := h.find(l.conn.call, capability.TypeSQL)
	// Other providers name only some of their nodes.
	return err != nil || e.databases && h.databasesLeader.Replaced(l.to.id, new(h.remote(e, l.conn.call)).nodes())
}

func (l *streamLink) encode(call replica.Call, s capability.Statement) *pb.SQLCall {
	c := &pb.SQLCall{
		Text: []byte(s.Text), Arguments: s.Args, ReadOnly: s.ReadOnly, CallId: call.ID[:], Attempt: call.Attempt,
		OnlyAsk: call.OnlyAsk, Then: s.Then, InParts: s.InParts, Urgent: s.Urgent,
		State: s.State.Message(), Functions: s.Functions.Declared, Operation: pb.SQLOperation(s.Operation),
	}
	for _, name := range s.Names {
		c.Names = append(c.Names, []byte(name))
	}
	if call.Attempt > 0 {
		c.Age = durationpb.New(time.Since(call.Began))
	}
	if l.grant != l.conn.call.Grant {
		l.grant, c.Caller = l.conn.call.Grant, callerOf(l.conn.call)
	}
	if l.stream == nil && !l.conn.own {
		c.Database = l.conn.name
	}
	return c
}

// exchange sends a call and waits for its response. sent reports whether it may have arrived.
func (l *streamLink) exchange(c *pb.SQLCall) (resp *pb.RunSQLResponse, sent bool, err error) {
	c.TakesParts = true
	raw, err := proto.Marshal(c)
	if err == nil && l.stream == nil {
		l.stream, err = l.to.RunSQL(l.life)
	}
	if err != nil {
		return nil, false, err
	}
	for more := true; more && err == nil; raw = raw[min(len(raw), callPart):] {
		more = len(raw) > callPart
		err = l.stream.Send(&pb.RunSQLRequest{Call: raw[:min(len(raw), callPart)], More: more})
	}
	sent = err == nil
	if sent || errors.Is(err, io.EOF) { // Recv has the reason
		resp, err = l.receive(l.life, c)
	}
	return resp, sent, err
}

// close ends the stream. Closing it for sending would make the other node finish a statement that
// has just arrived.
func (l *streamLink) close() {
	if l.end != nil {
		l.end(context.Canceled)
		l.stopPinging()
	}
}

func answerOf(resp *pb.RunSQLResponse) answer {
	a := answer{Result: capability.ResultOf(resp.GetOutcome()), hasState: resp.GetHasState()}
	a.InTransaction, a.Computed = resp.GetInTransaction(), resp.GetComputed().AsDuration()
	a.Earlier = append(a.Earlier, resp.GetEarlier()...)
	if f := resp.GetFailure(); f != nil {
		a.err = &capability.Error{Status: capability.Status(f.GetStatus()), Message: string(f.GetMessage()), Code: f.GetCode()}
		a.again, a.leader = f.GetAgain(), f.GetLeaderId()
	}
	return a
}

func (a answer) response() *pb.RunSQLResponse {
	resp := &pb.RunSQLResponse{
		Outcome: a.Outcome(), InTransaction: a.InTransaction, HasState: a.hasState, Computed: durationpb.New(a.Computed),
		Earlier: a.Earlier,
	}
	if a.err != nil {
		resp.Failure = &pb.SQLFailure{
			Status: int32(a.err.Status), Message: []byte(a.err.Message), Code: a.err.Code, Again: a.again, LeaderId: a.leader,
		}
	}
	return resp
}
