package leadership

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Term is one leadership: how long it lasts, and what proves it.
type Term struct {
	nodes   *view.Directory
	Cluster view.Cluster
	FSM     *raftfsm.FSM
	Peers   *rpc.Peers
	checks  *TermChecks
	Log     *slog.Logger

	Ctx   context.Context // ends with the leadership
	Fence *pb.Fence
	Plans *ledger.Term // what this leader starts, moves and stops
	Began time.Time
}

// NewTerm begins the plans of a term that has this fence, and ends with ctx. began is when this
// node learned of its election.
func NewTerm(ctx context.Context, v *view.View, checks *TermChecks, fence *pb.Fence, began time.Time) *Term {
	return &Term{
		nodes: v.Directory, Cluster: v.Cluster, FSM: v.FSM, Peers: v.Peers, Log: v.Log, checks: checks,
		Ctx: ctx, Fence: fence, Plans: v.Ledger.Lead(), Began: began,
	}
}

// WhileLeading returns a context that ends with the call or with the leadership, whichever is
// first.
func (t *Term) WhileLeading(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(t.Ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// StillStarting returns the error for a caller who stops waiting for an instance that is starting,
// or whose leader was replaced.
func (t *Term) StillStarting(id string, err error) error {
	if t.Ctx.Err() != nil {
		return t.nodes.NotLeading() // with the same ids, the next leader finds the instance
	}
	return rpc.Errorf(rpc.Timeout, "instance %s is still starting: %w", id, err)
}

// WaitStarted waits until a start of the instance that is in progress has ended, so that the stop
// can't overtake it.
func (t *Term) WaitStarted(ctx context.Context, id string) error {
	call := t.Plans.Starting(id)
	if call == nil {
		return nil
	}
	select {
	case <-call.Done():
		return nil
	case <-ctx.Done():
		return t.StillStarting(id, ctx.Err())
	}
}

// InItsTerm reports whether a majority of the voters was in this leader's term at some time during
// the call. Any later leader is then elected after the call began.
//
// Raft's own check (VerifyLeader) does not prove that. It also counts a heartbeat that was answered
// before the call and read only now, which may be long ago if the process was frozen.
func (t *Term) InItsTerm(ctx context.Context) bool {
	confirmed, majority := t.askVoters(ctx)
	return len(confirmed) >= majority
}

// EarlierConfirmedAt returns a time after which a majority of the voters has confirmed no earlier
// term. It reports false if too few voters can tell.
func (t *Term) EarlierConfirmedAt(ctx context.Context) (last time.Time, ok bool) {
	confirmed, majority := t.askVoters(ctx)
	for _, resp := range confirmed {
		if at := time.Now().Add(-resp.GetSinceEarlierTerm().AsDuration()); at.After(last) {
			last = at
		}
	}
	return last, len(confirmed) >= majority
}

// askVoters returns the answers of the voters that are in this term, as soon as they are a
// majority.
func (t *Term) askVoters(ctx context.Context) (confirmed []*pb.CheckTermResponse, majority int) {
	asking, cancel := context.WithTimeout(ctx, view.CallTimeout)
	defer cancel()
	voters := t.Cluster.Voters()
	majority = len(voters)/2 + 1
	var (
		g  errgroup.Group
		mu sync.Mutex // guards confirmed
	)
	for _, id := range voters {
		g.Go(func() error {
			resp, err := t.termOf(asking, id)
			if err != nil && asking.Err() == nil {
				t.Log.DebugContext(ctx, "a voter did not report its term", "peer_id", id, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil && resp.GetTerm() == t.Fence.GetTerm() {
				confirmed = append(confirmed, resp)
			}
			if len(confirmed) >= majority {
				cancel() // no need to wait for the others
			}
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	return confirmed, majority
}

// termOf asks a voter for its term.
func (t *Term) termOf(ctx context.Context, voterID string) (*pb.CheckTermResponse, error) {
	if voterID == t.nodes.SelfID {
		return t.checks.Answer(t.Cluster), nil
	}
	m, ok := t.nodes.Member(voterID)
	if !ok || !view.Reachable(m) && t.nodes.Replaced(m) {
		return nil, rpc.Errorf(rpc.NodeNotFound, "node %s does not know node %q", t.nodes.SelfName, voterID)
	}
	conn := t.Peers.Conn(m.NodeID, m.RPCAddr)
	return pb.NewControlPlaneServiceClient(conn).CheckTerm(ctx, &pb.CheckTermRequest{})
}

// LeadsStill asks a majority of the voters whether they are in this leader's term, before anything
// is acknowledged. A leader that was frozen or cut off may have been replaced, and the next leader
// may have started elsewhere what this one just stopped, since voters accept reports no matter who
// leads. Any leader elected after this check has a vote from a voter that knows the records.
func (t *Term) LeadsStill(ctx context.Context) error {
	if !t.InItsTerm(ctx) {
		return rpc.Errorf(rpc.NoLeader,
			"node %s may no longer be the leader: "+
				"a majority of the voters does not answer it or follows a newer leader; try again", t.nodes.SelfName)
	}
	return nil
}

// AnsweredInTerm reports whether the answers to the start orders already prove what LeadsStill
// would check.
func (t *Term) AnsweredInTerm(calls map[string]*ledger.Call) bool {
	term := t.Fence.GetTerm()
	return mostAnsweredIn(term, t.nodes.SelfID, t.Cluster.Voters(), calls) && t.Cluster.Term() == term
}

// mostAnsweredIn reports whether, for each instance, this node and the node that started it form a
// majority of the voters, and that node was in the given term when both had the record.
func mostAnsweredIn(term uint64, self string, voters []string, calls map[string]*ledger.Call) bool {
	if len(voters) > 3 || !slices.Contains(voters, self) {
		return false
	}
	for _, call := range calls {
		if call.Failure != nil {
			continue // nothing of it is acknowledged
		}
		if on := call.Instance.GetNodeId(); call.Term != term || on == self || !slices.Contains(voters, on) {
			return false
		}
	}
	return true
}

// StillUpdating returns the error for a caller who stops waiting, or whose leader was replaced.
func (t *Term) StillUpdating(name string) error {
	if t.Ctx.Err() != nil {
		return t.nodes.NotLeading() // with the same id, the next leader finds the update
	}
	return rpc.Errorf(rpc.Timeout, "%q is still being updated; the cluster goes on with that", name)
}

// Apply tries once to store the result of a function of package raftfsm.
func (t *Term) Apply(cmd *pb.Command, err error) error {
	if err != nil {
		return err
	}
	return t.Cluster.Apply(t.Ctx, cmd)
}

// OrDeposed makes the caller try the next leader if this leadership has ended.
func (t *Term) OrDeposed(err error) error {
	if t.Ctx.Err() != nil {
		return rpc.Errorf(rpc.NoLeader, "the leader has changed; try again")
	}
	return err
}

// TermChecks remembers when this node has told its term to a leader, which may be itself.
type TermChecks struct {
	mu      sync.Mutex // guards the fields below
	term    uint64     // in the last answer
	last    time.Time  // of that answer
	earlier time.Time  // of the last answer with another term
}

// NewTermChecks assumes that this node has answered just before its process started.
func NewTermChecks() *TermChecks { return &TermChecks{last: time.Now(), earlier: time.Now()} }

// Answer returns this node's Raft term, and how long ago it last answered with another one.
func (c *TermChecks) Answer(from view.Cluster) *pb.CheckTermResponse {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term := from.Term(); term != c.term {
		c.term, c.earlier = term, c.last
	}
	c.last = time.Now()
	return &pb.CheckTermResponse{Term: c.term, SinceEarlierTerm: durationpb.New(c.last.Sub(c.earlier))}
}
