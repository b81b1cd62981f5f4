package controlplane

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// inItsTerm reports whether a majority of the voters was in this leader's term at some time during
// the call. Any later leader is then elected after the call began.
//
// Raft's own check (VerifyLeader) does not prove that. It also counts a heartbeat that was answered
// before the call and read only now, which may be long ago if the process was frozen. It is the
// fallback during an upgrade, when too few voters support CheckTerm.
func (t *term) inItsTerm(ctx context.Context) bool {
	asking, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	voters := t.cluster.Voters()
	var (
		g            errgroup.Group
		mu           sync.Mutex // guards votes and older
		votes, older int
	)
	for _, id := range voters {
		g.Go(func() error {
			term, err := t.termOf(asking, id)
			if err != nil && asking.Err() == nil {
				t.cfg.Log.DebugContext(ctx, "a voter did not report its term", "peer_id", id, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case status.Code(err) == codes.Unimplemented: // its version does not have this call
				older++
			case err == nil && term == t.fence.GetTerm():
				votes++
			}
			if 2*votes > len(voters) {
				cancel() // no need to wait for the others
			}
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	if 2*votes > len(voters) {
		return true
	}
	return 2*(votes+older) > len(voters) && t.cluster.VerifyLeader(ctx) == nil
}

// termOf asks a voter for its term.
func (t *term) termOf(ctx context.Context, voterID string) (uint64, error) {
	if voterID == t.cfg.NodeID {
		return t.cluster.Term(), nil
	}
	m, ok := t.member(voterID)
	if !ok || !reachable(m) && t.replaced(m) {
		return 0, rpc.Errorf(rpc.NodeNotFound, "node %s does not know node %q", t.cfg.NodeName, voterID)
	}
	conn, err := t.peers.Conn(m.NodeID, m.RPCAddr)
	if err != nil {
		return 0, err
	}
	resp, err := pb.NewControlPlaneServiceClient(conn).CheckTerm(ctx, &pb.CheckTermRequest{})
	return resp.GetTerm(), err
}

// CheckTerm returns this node's Raft term.
func (s *Server) CheckTerm(context.Context, *pb.CheckTermRequest) (*pb.CheckTermResponse, error) {
	return &pb.CheckTermResponse{Term: s.cluster.Term()}, nil
}
