package raftgroup

import (
	"bytes"
	"context"
	"errors"
	"net"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// ErrNoCalls is wrapped by the error of [Group.Call] if the other node runs, but takes no calls.
var ErrNoCalls = raftlink.ErrNoCalls

// Call sends a request to another replica, and returns what its [Kind.Answer] returns. Calls bypass
// the log, so they need neither a leader nor a quorum.
func (g *Group[S]) Call(ctx context.Context, s *Seat[S], nodeID string, request []byte) ([]byte, error) {
	return s.gate.Call(ctx, string(raftlink.Address(nodeID, g.addrOf(nodeID))), g.timing.Request/2, request)
}

// Others returns the ids of the other replicas. It also returns an error if this node doesn't know
// them all, as just after it has received a snapshot.
func (g *Group[S]) Others(s *Seat[S]) (ids []string, err error) {
	err = errors.New("this node doesn't know the other voters yet")
	for _, m := range s.Raft.GetConfiguration().Configuration().Servers {
		if string(m.ID) == g.cfg.NodeID {
			err = nil
		} else {
			ids = append(ids, string(m.ID))
		}
	}
	return ids, err
}

// OpenLine returns a lasting connection to the [Kind.Serve] of another replica. One that has none
// closes it.
func (g *Group[S]) OpenLine(s *Seat[S], nodeID string) (net.Conn, error) {
	return s.gate.OpenLine(string(raftlink.Address(nodeID, g.addrOf(nodeID))), g.timing.ask)
}

// takeCalls passes the calls and lines of other replicas to the kind. The seat's Raft must be
// running.
func (g *Group[S]) takeCalls(s *Seat[S]) {
	if g.kind.Answer != nil {
		s.gate.Handle(func(ctx context.Context, request []byte) []byte {
			if bytes.HasPrefix(request, []byte(askCommitted)) {
				return g.tellCommitted(ctx, s, request)
			}
			return g.kind.Answer(ctx, s, request)
		})
	}
	if g.kind.Serve != nil {
		s.gate.HandleLines(func(ctx context.Context, line net.Conn) { g.kind.Serve(ctx, s, line) })
	}
}
