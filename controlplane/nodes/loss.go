package nodes

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	// lossLook is how often nodes that gossip considers dead are checked.
	lossLook = 250 * time.Millisecond
	// reachLook is how often live nodes are checked. Gossip doesn't announce that one is out of reach.
	reachLook = 500 * time.Millisecond
	// judgeAtOnce limits how many nodes are checked in parallel.
	judgeAtOnce = 32
	// vanishWindow is the period within which several deaths count as one event: see
	// tooManyVanished.
	vanishWindow = 10 * time.Second
)

// cutOff is why the instances of a node that can't be reached stay there.
const cutOff = "this node lost contact with most others at the same time, so it may be the one that is cut off. Nothing moves " +
	"until half of the others can be reached: start some of them again, or add nodes"

// LossWatch decides which nodes are lost.
type LossWatch struct {
	term      *leadership.Term
	nodes     *view.Directory
	cluster   view.Cluster
	fsm       *raftfsm.FSM
	local     view.LocalAgent
	lossGrace *atomic.Int64
	ledger    *ledger.Ledger
	reporters *view.Reporters
	metrics   *view.Metrics
	log       *slog.Logger
	copies    *view.Copies
	modules   *modules.Keeper
	recovery  *leadership.Recovery
}

// NewLossWatch returns the watch of a term. grace is how long a majority of the voters must miss a
// node, as a [time.Duration].
func NewLossWatch(v *view.View, t *leadership.Term, r *leadership.Recovery, k *modules.Keeper, grace *atomic.Int64) *LossWatch {
	return &LossWatch{
		term: t, nodes: v.Directory, cluster: v.Cluster, fsm: v.FSM, local: v.Local, lossGrace: grace, ledger: v.Ledger,
		reporters: v.Reporters, metrics: v.Metrics, log: v.Log, copies: v.Copies, modules: k, recovery: r,
	}
}

// Run declares nodes lost, while this node leads. A node is lost if gossip considers it
// dead or it is out of reach, a majority of the voters including this one has no report stream from
// it and can't reach it, and that is still so after the grace period.
func (w *LossWatch) Run() {
	if w.recovery.WaitRecovered(w.term.Ctx) != nil {
		return
	}
	var (
		suspects = map[string]*suspect{} // by node id
		warned   = map[string]struct{}{} // ids of nodes that vanished together with most others
		loading  sync.WaitGroup
	)
	defer loading.Wait()
	for {
		changed := w.cluster.Changed()
		w.follow(suspects, time.Now())
		verdicts := w.judgeAll(suspects)
		w.follow(suspects, time.Now()) // that may have taken seconds, and some may be back
		for id, verdict := range verdicts {
			sus, still := suspects[id]
			if !still {
				continue
			}
			switch verdict {
			case lost:
				if w.declareLost(sus.member) {
					delete(suspects, id)
				}
			case tooMany:
				if _, told := warned[id]; !told {
					warned[id] = struct{}{}
					w.log.Warn("this node and most others lost contact with each other at the same time, so "+
						"this side may be the one that is cut off; nothing is started elsewhere until some nodes are back",
						"peer", sus.member.Name)
					view.ClusterEvent(w.term.Ctx, w.local, "node.unreachable", id, sus.member.Name, map[string]string{"reason": cutOff})
				}
			case unsure:
				if !sus.confirmed.IsZero() && !sus.expected {
					sus.expected = true
					loading.Go(func() { w.modules.ExpectLoss(id) })
				}
			}
		}
		again := reachLook
		if len(suspects) > 0 {
			again = lossLook
		} else {
			clear(warned)
		}
		select {
		case <-changed:
		case <-time.After(again):
		case <-w.term.Ctx.Done():
			return
		}
	}
}

// suspect is a node that is dead or out of reach, and is not declared lost yet.
type suspect struct {
	member    cluster.Member
	since     time.Time // when this leader first saw it dead
	confirmed time.Time // since when a majority of the voters can't reach it, or zero
	expected  bool      // other nodes were asked to load its modules
}

// follow updates suspects to the nodes that are dead or out of reach now. They include those that
// died before this process started, if it has records of what ran there.
func (w *LossWatch) follow(suspects map[string]*suspect, now time.Time) {
	seen, dead := map[string]cluster.Member{}, map[string]struct{}{}
	for _, m := range w.cluster.Members() {
		seen[m.NodeID] = m
	}
	for _, n := range w.fsm.Nodes() {
		id := n.GetNodeId()
		m, ok := seen[id]
		if !ok && w.ledger.Position(id).BootID != "" {
			m = view.Unseen(n)
		}
		outOfReach := m.State == "dead" || view.Reachable(m) && !w.nodes.InReach(m)
		if !outOfReach || id == w.nodes.SelfID || view.Gone(n) {
			continue
		}
		dead[id] = struct{}{}
		if suspects[id] == nil {
			suspects[id] = &suspect{member: m, since: now}
		}
	}
	for id := range suspects {
		if _, still := dead[id]; !still {
			delete(suspects, id)
		}
	}
}

type verdict int

const (
	unsure verdict = iota
	tooMany
	lost
)

// judgeAll judges all suspects, several in parallel: each call to a host without power takes a
// second, and a whole rack may have lost it.
func (w *LossWatch) judgeAll(suspects map[string]*suspect) map[string]verdict {
	var (
		g        errgroup.Group
		mu       sync.Mutex // guards verdicts
		verdicts = map[string]verdict{}
	)
	g.SetLimit(judgeAtOnce)
	for id, sus := range suspects {
		g.Go(func() error {
			v := w.judge(sus, suspects)
			mu.Lock()
			defer mu.Unlock()
			verdicts[id] = v
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	return verdicts
}

// judge decides whether a suspect is lost.
func (w *LossWatch) judge(sus *suspect, all map[string]*suspect) verdict {
	missed, err := w.missed(sus.member.NodeID)
	if err != nil {
		w.log.Warn("a node is dead, but a voter with newer records of it did not send them; retrying",
			"peer", sus.member.Name, "err", err)
	}
	if !missed || err != nil {
		sus.confirmed = time.Time{}
		return unsure
	}
	now := time.Now()
	if sus.confirmed.IsZero() {
		sus.confirmed = now
	}
	switch {
	case now.Sub(sus.confirmed) < time.Duration(w.lossGrace.Load()):
		return unsure
	case w.tooManyVanished(sus, all):
		return tooMany
	}
	return lost
}

// tooManyVanished reports whether more than half of the other nodes vanished together. Then this
// side of the cluster was more likely cut off than that they all died. Nodes that the operator
// revoked or gave up don't count.
func (w *LossWatch) tooManyVanished(sus *suspect, all map[string]*suspect) bool {
	security := w.fsm.Security()
	if n, ok := w.fsm.Node(sus.member.NodeID); ok && view.GivenUp(n, security) {
		return false
	}
	nodes := map[string]bool{}
	for id := range all {
		nodes[id] = true
	}
	for _, m := range w.cluster.Members() {
		nodes[m.NodeID] = m.State != "left" && m.NodeID != w.nodes.SelfID
	}
	// Probes reach only a few nodes at a time, and gossip may need longer to find the others dead.
	unnoticed := func(id string) bool {
		return view.Reachable(sus.member) && all[id] == nil && !w.reporters.Reporting(id)
	}
	others, vanished := 0, 0
	for id, counts := range nodes {
		if n, ok := w.fsm.Node(id); !counts || ok && (view.Gone(n) || view.GivenUp(n, security)) {
			continue
		}
		others++
		if o := all[id]; o != nil && o.since.Sub(sus.since).Abs() <= vanishWindow || unnoticed(id) {
			vanished++
		}
	}
	return 2*vanished > others
}

// missed reports whether a majority of the voters, including this node, has no report stream from a
// node, gets no answer from it, and has the newest copy of its records on disk.
//
// Acknowledged records are known to a majority of the voters (agent/witness.go), so at least one of
// those asked has them, and this node fetches them. In turn, they fetch this node's copy: once the
// node is declared lost, older ones don't count, and this leader may fail in the next moment.
func (w *LossWatch) missed(nodeID string) (bool, error) {
	ours := w.copies.CheckNode(w.term.Ctx, nodeID)
	if !view.Misses(ours) {
		return false, nil
	}
	req := &pb.CheckNodeRequest{NodeId: nodeID, BootId: ours.GetBootId(), Seq: ours.GetSeq(), SilentFor: ours.GetSilentFor()}
	voters := w.cluster.Voters()
	votes := 0
	var (
		g  errgroup.Group
		mu sync.Mutex // guards votes
	)
	for _, id := range voters {
		if id == w.nodes.SelfID {
			mu.Lock()
			votes++
			mu.Unlock()
			continue
		}
		m, ok := w.nodes.Member(id)
		if !ok || !w.nodes.InReach(m) {
			continue
		}
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(w.term.Ctx, 2*view.CallTimeout) // the voter makes a call of its own
			defer cancel()
			seen, err := w.nodes.AskAbout(ctx, m, req)
			if err != nil {
				w.log.Debug("a voter did not report whether it can reach a node", "peer", m.Name, "about", nodeID, "err", err)
				return nil // so it has no vote
			}
			if !view.Misses(seen) {
				return nil
			}
			if w.copies.IsNews(nodeID, view.PositionOf(seen), seen.GetSilentFor().AsDuration()) {
				if _, err := w.copies.Pull(ctx, m, []string{nodeID}); err != nil {
					return fmt.Errorf("ask node %s: %w", m.Name, err)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			votes++
			return nil
		})
	}
	err := g.Wait()
	// If one voter had a newer copy, the others get it the next time.
	return votes >= len(voters)/2+1 && w.ledger.Position(nodeID) == view.PositionOf(ours), err
}

// declareLost records in the Raft log that a node is lost, which takes its instances from it. It
// reports whether that is done.
func (w *LossWatch) declareLost(m cluster.Member) bool {
	n, ok := w.fsm.Node(m.NodeID)
	if !ok || view.Gone(n) {
		return true
	}
	if err := w.cluster.VerifyLeader(w.term.Ctx); err != nil {
		w.log.Warn("a node is lost, but this node may no longer be the leader; checking again", "peer", m.Name, "err", err)
		return false
	}
	ran := slices.DeleteFunc(w.ledger.OnNode(m.NodeID), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) })
	known := w.ledger.Position(m.NodeID)
	cmd := &pb.Command{Op: &pb.Command_RaiseNodeEpoch{RaiseNodeEpoch: &pb.RaiseNodeEpoch{
		NodeId: m.NodeID, FromEpoch: n.GetEpoch(), BootId: known.BootID, Seq: known.Seq, At: timestamppb.Now(),
	}}}
	if err := w.cluster.Apply(w.term.Ctx, cmd); err != nil {
		w.log.Warn("a node is lost, but that could not be written to the Raft log; retrying", "peer", m.Name, "err", err)
		return false
	}
	w.ledger.EpochsRaised(w.fsm.Nodes(), w.reporters.Reporting, time.Now()) // FollowEpochs may have done it already
	// A live node may soon report that it has dropped its instances. The followers must have made them
	// orphans by then, and learn of the commit only with the next entry.
	if view.Reachable(m) {
		if err := w.cluster.Barrier(w.term.Ctx); err != nil {
			w.log.Warn("could not tell the other voters at once that a node is lost", "peer", m.Name, "err", err)
		}
	}
	w.log.Warn("a node was lost; its instances are started elsewhere", "peer", m.Name, "peer_id", m.NodeID,
		"instances", len(ran))
	w.metrics.Losses.Inc()
	view.ClusterEvent(w.term.Ctx, w.local, "node.lost", m.NodeID, m.Name, nil)
	for _, i := range ran {
		if i.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER {
			w.local.RecordEvent(&pb.Event{
				Type: "instance.lost", NodeId: m.NodeID, InstanceId: i.GetInstanceId(), Name: i.GetSpec().GetName(),
				Details: map[string]string{"reason": "its node " + m.Name + " was lost, and its restart policy is never"},
			})
		}
	}
	return true
}
