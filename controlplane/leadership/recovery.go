package leadership

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// collectAtOnce limits how many agents are asked in parallel, so that their lists don't arrive
	// all at once. Most agents have nothing new to send, and connecting to them takes most of the
	// time.
	collectAtOnce = 128
	// collectTimeout limits how long an agent may take to send its full list.
	collectTimeout = 5 * time.Second
	// collectAgain is the delay before an agent that failed to answer is asked again.
	collectAgain = 100 * time.Millisecond
)

// Recovery rebuilds a new leader's view from the agents and the other voters, and tells how
// complete that view is.
type Recovery struct {
	term           *Term
	nodes          *view.Directory
	cluster        view.Cluster
	fsm            *raftfsm.FSM
	started        time.Time
	ledger         *ledger.Ledger
	log            *slog.Logger
	recoveryWindow time.Duration
	copies         *view.Copies

	recovered chan struct{} // closed when recovery is over
	allCopied chan struct{} // closed when all voters have sent their copies of silent nodes

	mu       sync.Mutex          // guards the fields below
	answered map[string]struct{} // ids of nodes that follow this leader and have sent it their records
	copied   map[string]struct{} // ids of voters that have sent their copies of silent nodes
	gone     map[string]struct{} // ids of nodes that refused the connection, so nothing runs there
	asking   map[string]struct{} // ids of nodes that are being asked now
}

// NewRecovery returns the recovery of a term, which waits for silent agents for at most window.
func NewRecovery(v *view.View, t *Term, window time.Duration) *Recovery {
	return &Recovery{
		term: t, nodes: v.Directory, cluster: v.Cluster, fsm: v.FSM, started: v.Started, ledger: v.Ledger, log: v.Log,
		recoveryWindow: window, copies: v.Copies, recovered: make(chan struct{}), allCopied: make(chan struct{}),
		answered: map[string]struct{}{}, copied: map[string]struct{}{},
		gone: map[string]struct{}{}, asking: map[string]struct{}{},
	}
}

// Collect raises the term at every agent and asks for its instances, until the leadership ends. It
// starts with all reachable members, then asks those that join, return or failed to answer.
//
// Recovery ends once all live nodes have answered or refused the connection, or the recovery window
// has passed. Before it ends recovery, Collect asks the other voters for their copies of the
// nodes that have not answered.
func (r *Recovery) Collect() {
	window := time.After(r.recoveryWindow)
	var g errgroup.Group
	g.SetLimit(collectAtOnce)
	defer func() { _ = g.Wait() }() // they return no errors: failures are retried

	recovered := sync.OnceFunc(r.Finish)
	var copied <-chan struct{} // closed when the other voters have sent their copies of silent nodes
	asked := false             // whether the other voters were asked; they are asked once
	defer func() {
		if copied != nil {
			<-copied
		}
	}()
	// one token is enough: the loop then asks as many members as the limit allows
	answered := make(chan struct{}, 1)
	var (
		changed <-chan struct{}
		todo    []cluster.Member // members that the last scan found and that were not asked yet
		pending int              // how many members the last scan found
	)
	for look := true; ; {
		if look || len(todo) == 0 {
			// not after each answer: with a thousand members, a scan is expensive
			changed, look = r.cluster.Changed(), false
			todo = r.toAsk()
			pending = len(todo)
		}
		todo = r.askSome(&g, todo, answered)
		var again <-chan time.Time
		if pending > 0 {
			again = time.After(collectAgain)
		} else if !asked {
			copied, asked = r.collectCopies(), true
		}
		select {
		case <-copied:
			recovered()
			copied = nil
		case <-answered:
		case <-changed:
			look = true
		case <-again:
			look = true
		case <-window:
			if !asked {
				copied, asked = r.collectCopies(), true
			}
		case <-r.term.Ctx.Done():
			return
		}
	}
}

// askSome asks as many members in parallel as the limit allows, and returns the rest. Each call
// puts a token into answered when it is done.
func (r *Recovery) askSome(g *errgroup.Group, todo []cluster.Member, answered chan<- struct{}) (left []cluster.Member) {
	for n, m := range todo {
		if !r.beginAsking(m.NodeID) {
			continue
		}
		ask := func() error {
			r.ask(m)
			wake.Up(answered)
			return nil
		}
		if !g.TryGo(ask) {
			r.endAsking(m.NodeID)
			return todo[n:]
		}
	}
	return nil
}

// toAsk returns the reachable members that have not answered yet. During recovery it skips nodes
// that refuse connections, are out of reach or were found slow; they are asked again later.
func (r *Recovery) toAsk() []cluster.Member {
	recovering := r.Recovering()
	r.mu.Lock()
	defer r.mu.Unlock()
	var ask []cluster.Member
	for _, m := range r.cluster.Members() {
		if !view.Reachable(m) {
			// A member that comes back must answer again: it may have followed another leader
			// meanwhile.
			r.forgetLocked(m.NodeID)
			continue
		}
		_, answered := r.answered[m.NodeID]
		_, gone := r.gone[m.NodeID]
		if !answered && (!gone && r.nodes.InReach(m) && (m.Self || !m.Witnessed) || !recovering) {
			ask = append(ask, m)
		}
	}
	return ask
}

func (r *Recovery) beginAsking(nodeID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, already := r.asking[nodeID]; already {
		return false
	}
	r.asking[nodeID] = struct{}{}
	return true
}

func (r *Recovery) endAsking(nodeID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.asking, nodeID)
}

// ask updates the ledger with one agent's list. After a failure it returns with a delay, so that
// the agent is not asked again immediately.
func (r *Recovery) ask(m cluster.Member) {
	defer r.endAsking(m.NodeID)
	ctx, cancel := context.WithTimeout(r.term.Ctx, collectTimeout)
	defer cancel()
	err := r.copies.PullFrom(ctx, r.term.FenceFor(m.NodeID), m)
	if r.term.Ctx.Err() != nil {
		return
	}
	r.NoteAnswer(m.NodeID, err)
	if err == nil {
		return
	}
	r.log.Debug("an agent did not list its instances; retrying", "peer", m.Name, "addr", m.RPCAddr, "err", err)
	select {
	case <-time.After(collectAgain):
	case <-r.term.Ctx.Done():
	}
}

// NoteAnswer records the result of asking a node for its instances.
func (r *Recovery) NoteAnswer(nodeID string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		r.answered[nodeID] = struct{}{}
		delete(r.gone, nodeID)
	case view.RefusedConnection(err):
		r.gone[nodeID] = struct{}{}
	}
}

// Forget makes a node count as one that has not answered.
func (r *Recovery) Forget(nodeID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetLocked(nodeID)
}

func (r *Recovery) forgetLocked(nodeID string) {
	delete(r.answered, nodeID)
	delete(r.gone, nodeID)
}

// Finish ends recovery. It must be called only once.
func (r *Recovery) Finish() { close(r.recovered) }

// Recovering reports whether the ledger is still being rebuilt.
func (r *Recovery) Recovering() bool { return !wake.Closed(r.recovered) }

// Done returns a channel that is closed when recovery is over.
func (r *Recovery) Done() <-chan struct{} { return r.recovered }

// WaitRecovered waits until recovery is over.
func (r *Recovery) WaitRecovered(ctx context.Context) error {
	select {
	case <-r.recovered:
		return nil
	case <-ctx.Done():
		return rpc.Errorf(rpc.Timeout, "the new leader is still asking the nodes for their instances; try again: %w", ctx.Err())
	case <-r.term.Ctx.Done():
		return rpc.Errorf(rpc.NoLeader, "the leader changed; try again")
	}
}

// HasAnswered reports whether a node follows this leader, and has sent it its records.
func (r *Recovery) HasAnswered(nodeID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.answered[nodeID]
	return ok
}
