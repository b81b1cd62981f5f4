package provider

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// served is the connection of a guest on another node.
type served struct {
	host     *Host
	caller   *pb.CapabilityCaller
	rights   *capability.Rights // of the caller's grant
	database string             // empty for the instance's own
	link     link               // nil until it is needed
	app      string             // set with the link
	dialect  capability.Dialect // set with the link
	stream   grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]
	result   capability.Result // of the last statement, until it is sent
	late     chan error        // gets the end of an answer that a statement has given up; else nil
}

// RunSQL serves a connection of a guest on another node until the stream ends.
func (h *Host) RunSQL(stream grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse]) error {
	s := &served{host: h, stream: stream}
	defer s.close()
	defer s.result.DropRows()
	for {
		c, err := receiveCall(stream, s.heard)
		if errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled { // the guest has closed its connection
			return nil
		}
		if err != nil {
			return err
		}
		resp := s.run(stream.Context(), c)
		if s.late != nil {
			if err := <-s.late; err != nil {
				return err
			}
			s.late = nil
		}
		if err := s.respond(c, resp); err != nil && stream.Context().Err() == nil {
			return err
		}
	}
}

func receiveCall(stream grpc.BidiStreamingServer[pb.RunSQLRequest, pb.RunSQLResponse], heard func()) (*pb.SQLCall, error) {
	var raw []byte
	for more := true; more; {
		req, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		heard()
		if raw, more = append(raw, req.GetCall()...), req.GetMore(); len(raw) > maxCall {
			return nil, toWire(capability.Errorf(capability.Exhausted, "the statement has more than %d bytes", maxCall))
		}
	}
	c := &pb.SQLCall{}
	if err := proto.Unmarshal(raw, c); err != nil || len(c.GetCallId()) != callIDBytes {
		return nil, toWire(capability.Errorf(capability.InvalidRequest, "the call is damaged"))
	}
	return c, nil
}

func (s *served) close() {
	if s.link != nil {
		s.link.close()
		s.link = nil
	}
}

func (s *served) run(ctx context.Context, c *pb.SQLCall) *pb.RunSQLResponse {
	st := capability.Statement{
		Text: string(c.GetText()), Args: c.GetArguments(), ReadOnly: c.GetReadOnly(), State: capability.SQLStateOf(c.GetState()),
		Functions: capability.Functions{Declared: c.GetFunctions(), Call: s.ask}, Then: c.GetThen(),
	}
	st.InParts, st.Urgent = c.GetInParts(), c.GetUrgent()
	st.Operation = cmp.Or(capability.Operation(c.GetOperation()), capability.OperationOf(st.Text))
	for _, name := range c.GetNames() {
		st.Names = append(st.Names, string(name))
	}
	var a answer
	e, err := s.admit(ctx, c, &st)
	if err == nil {
		s.heard()
		st.Spool = s.host.cfg.Spools.For(&st, s.app, e.def.Settings.DatabaseQuota)
		a = s.link.run(ctx, e, replica.Call{
			ID: [callIDBytes]byte(c.GetCallId()), Attempt: c.GetAttempt(), OnlyAsk: c.GetOnlyAsk(),
			Began: time.Now().Add(-c.GetAge().AsDuration()),
		}, st)
		a.Settle(st.Spool, a.err == nil)
	} else {
		a.err = capability.FromError(err)
		a.again = a.err.Status == capability.Unavailable || a.err.Status == capability.UnknownGrant // its table may be late
	}
	if a.again || err != nil {
		s.close()
	}
	if group := s.host.cfg.Databases; a.again && e != nil && e.databases && group != nil {
		a.leader = group.NotLeader().NodeID
	}
	s.result = a.Result
	resp := a.response()
	if st.State != nil {
		resp.State = st.State.Message()
	}
	return resp
}

// ask calls a function of the guest. A frozen node must not keep the database locked.
func (s *served) ask(ctx context.Context, question capability.Values) (capability.Values, error) {
	if s.late != nil {
		return nil, context.DeadlineExceeded
	}
	var answer *pb.SQLCall
	done := make(chan error, 1)
	go func() {
		err := s.stream.Send(&pb.RunSQLResponse{Question: question})
		if err == nil {
			answer, err = receiveCall(s.stream, func() {})
		}
		done <- err
	}()
	select {
	case err := <-done:
		return answer.GetArguments(), err
	case <-ctx.Done():
		s.late = done
		return nil, ctx.Err()
	}
}

// admit checks a statement like those of local guests, and opens the link. It returns the provider
// if it has found it.
func (s *served) admit(ctx context.Context, c *pb.SQLCall, st *capability.Statement) (*entry, error) {
	switch next := c.GetCaller(); {
	case s.caller == nil:
		s.caller, s.database = next, c.GetDatabase()
	case next != nil && next.GetGrant().GetCapabilityId() == s.caller.GetGrant().GetCapabilityId():
		s.caller = proto.CloneOf(s.caller)
		s.caller.Grant, s.rights = next.GetGrant(), nil
	}
	call, err := s.host.callOf(ctx, s.caller)
	if err == nil {
		if s.rights == nil {
			s.rights = capability.Compile([]*capability.Grant{call.Grant})
		}
		err = capability.CheckStatement(call, s.rights, s.database, st)
	}
	if err != nil {
		return nil, err
	}
	e, err := s.host.find(call, capability.TypeSQL)
	if err != nil || s.link != nil {
		return e, err
	}
	s.app, s.dialect = call.Caller.Database(), e.def.Settings.Backend.Dialect()
	if s.link, err = s.host.localLink(e, call, cmp.Or(s.database, call.Caller.Database())); s.link == nil && err == nil {
		err = s.host.elsewhere(e)
		if e.databases {
			err = capability.Errorf(capability.Unavailable, "%w", replica.ErrAgain)
		}
	}
	return e, err
}
