package controlplane

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// term is one leadership: how long it lasts, and what proves it.
type term struct {
	nodes   *directory
	cluster Cluster
	fsm     *raftfsm.FSM
	peers   *rpc.Peers
	log     *slog.Logger

	ctx   context.Context // ends with the leadership
	fence *pb.Fence
	plans *ledger.Term // what this leader starts, moves and stops
	began time.Time
}

// whileLeading returns a context that ends with the call or with the leadership, whichever is
// first.
func (t *term) whileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// stillStarting returns the error for a caller who stops waiting for an instance that is starting,
// or whose leader was replaced.
func (t *term) stillStarting(id string, err error) error {
	if t.ctx.Err() != nil {
		return t.nodes.notLeading() // with the same ids, the next leader finds the instance
	}
	return rpc.Errorf(rpc.Timeout, "instance %s is still starting: %w", id, err)
}

// waitStarted waits until a start of the instance that is in progress has ended, so that the stop
// can't overtake it.
func (t *term) waitStarted(ctx context.Context, id string) error {
	call := t.plans.Starting(id)
	if call == nil {
		return nil
	}
	select {
	case <-call.Done():
		return nil
	case <-ctx.Done():
		return t.stillStarting(id, ctx.Err())
	}
}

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
				t.log.DebugContext(ctx, "a voter did not report its term", "peer_id", id, "err", err)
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
	if voterID == t.nodes.selfID {
		return t.cluster.Term(), nil
	}
	m, ok := t.nodes.member(voterID)
	if !ok || !reachable(m) && t.nodes.replaced(m) {
		return 0, rpc.Errorf(rpc.NodeNotFound, "node %s does not know node %q", t.nodes.selfName, voterID)
	}
	conn := t.peers.Conn(m.NodeID, m.RPCAddr)
	resp, err := pb.NewControlPlaneServiceClient(conn).CheckTerm(ctx, &pb.CheckTermRequest{})
	return resp.GetTerm(), err
}

// CheckTerm returns this node's Raft term.
func (s *Server) CheckTerm(context.Context, *pb.CheckTermRequest) (*pb.CheckTermResponse, error) {
	return &pb.CheckTermResponse{Term: s.cluster.Term()}, nil
}

func putSetting(ctx context.Context, c Cluster, key, value string) error {
	return c.Apply(ctx, raftfsm.PutSetting(key, value))
}
