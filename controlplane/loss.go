package controlplane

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
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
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

// lossWatch decides which nodes are lost.
type lossWatch struct {
	term      *term
	nodes     *directory
	cluster   Cluster
	fsm       *raftfsm.FSM
	local     LocalAgent
	lossGrace *atomic.Int64
	ledger    *ledger.Ledger
	reporters *reporters
	metrics   *metrics
	log       *slog.Logger
	copies    *copyKeeper
	modules   *moduleKeeper
	recovery  *recovery
}

// newLossWatch returns the watch of a term. grace is how long a majority of the voters must miss a
// node, as a [time.Duration].
func newLossWatch(v *View, t *term, r *recovery, k *moduleKeeper, grace *atomic.Int64) *lossWatch {
	return &lossWatch{
		term: t, nodes: v.directory, cluster: v.cluster, fsm: v.fsm, local: v.local, lossGrace: grace, ledger: v.ledger,
		reporters: v.reporters, metrics: v.metrics, log: v.log, copies: v.copies, modules: k, recovery: r,
	}
}

// watchLosses declares nodes lost, while this node leads. A node is lost if gossip considers it
// dead or it is out of reach, a majority of the voters including this one has no report stream from
// it and can't reach it, and that is still so after the grace period.
func (w *lossWatch) watchLosses() {
	if w.recovery.waitRecovered(w.term.ctx) != nil {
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
					clusterEvent(w.term.ctx, w.local, "node.unreachable", id, sus.member.Name, map[string]string{"reason": cutOff})
				}
			case unsure:
				if !sus.confirmed.IsZero() && !sus.expected {
					sus.expected = true
					loading.Go(func() { w.modules.expectLoss(id) })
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
		case <-w.term.ctx.Done():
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
func (w *lossWatch) follow(suspects map[string]*suspect, now time.Time) {
	seen, dead := map[string]cluster.Member{}, map[string]struct{}{}
	for _, m := range w.cluster.Members() {
		seen[m.NodeID] = m
	}
	for _, n := range w.fsm.Nodes() {
		id := n.GetNodeId()
		m, ok := seen[id]
		if !ok && w.ledger.Position(id).BootID != "" {
			m = unseen(n)
		}
		outOfReach := m.State == "dead" || reachable(m) && !w.nodes.inReach(m)
		if !outOfReach || id == w.nodes.selfID || gone(n) {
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
func (w *lossWatch) judgeAll(suspects map[string]*suspect) map[string]verdict {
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
func (w *lossWatch) judge(sus *suspect, all map[string]*suspect) verdict {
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
func (w *lossWatch) tooManyVanished(sus *suspect, all map[string]*suspect) bool {
	security := w.fsm.Security()
	if n, ok := w.fsm.Node(sus.member.NodeID); ok && givenUp(n, security) {
		return false
	}
	nodes := map[string]bool{}
	for id := range all {
		nodes[id] = true
	}
	for _, m := range w.cluster.Members() {
		nodes[m.NodeID] = m.State != "left" && m.NodeID != w.nodes.selfID
	}
	// Probes reach only a few nodes at a time, and gossip may need longer to find the others dead.
	unnoticed := func(id string) bool { return reachable(sus.member) && all[id] == nil && !w.reporters.reporting(id) }
	others, vanished := 0, 0
	for id, counts := range nodes {
		if n, ok := w.fsm.Node(id); !counts || ok && (gone(n) || givenUp(n, security)) {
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
func (w *lossWatch) missed(nodeID string) (bool, error) {
	ours := w.copies.checkNode(w.term.ctx, nodeID)
	if !missing(ours) {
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
		if id == w.nodes.selfID {
			mu.Lock()
			votes++
			mu.Unlock()
			continue
		}
		m, ok := w.nodes.member(id)
		if !ok || !w.nodes.inReach(m) {
			continue
		}
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(w.term.ctx, 2*callTimeout) // the voter makes a call of its own
			defer cancel()
			seen, err := w.nodes.askAbout(ctx, m, req)
			if err != nil {
				w.log.Debug("a voter did not report whether it can reach a node", "peer", m.Name, "about", nodeID, "err", err)
				return nil // so it has no vote
			}
			if !missing(seen) {
				return nil
			}
			if w.copies.isNews(nodeID, positionOf(seen), seen.GetSilentFor().AsDuration()) {
				if _, err := w.copies.pullCopies(ctx, m, []string{nodeID}); err != nil {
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
	return votes >= len(voters)/2+1 && w.ledger.Position(nodeID) == positionOf(ours), err
}

// declareLost records in the Raft log that a node is lost, which takes its instances from it. It
// reports whether that is done.
func (w *lossWatch) declareLost(m cluster.Member) bool {
	n, ok := w.fsm.Node(m.NodeID)
	if !ok || gone(n) {
		return true
	}
	if err := w.cluster.VerifyLeader(w.term.ctx); err != nil {
		w.log.Warn("a node is lost, but this node may no longer be the leader; checking again", "peer", m.Name, "err", err)
		return false
	}
	ran := slices.DeleteFunc(w.ledger.OnNode(m.NodeID), func(i *pb.Instance) bool { return !fact.Live(i.GetStatus()) })
	known := w.ledger.Position(m.NodeID)
	cmd := &pb.Command{Op: &pb.Command_RaiseNodeEpoch{RaiseNodeEpoch: &pb.RaiseNodeEpoch{
		NodeId: m.NodeID, FromEpoch: n.GetEpoch(), BootId: known.BootID, Seq: known.Seq, At: timestamppb.Now(),
	}}}
	if err := w.cluster.Apply(w.term.ctx, cmd); err != nil {
		w.log.Warn("a node is lost, but that could not be written to the Raft log; retrying", "peer", m.Name, "err", err)
		return false
	}
	w.ledger.EpochsRaised(w.fsm.Nodes(), w.reporters.reporting, time.Now()) // followEpochs may have done it already
	// A live node may soon report that it has dropped its instances. The followers must have made them
	// orphans by then, and learn of the commit only with the next entry.
	if reachable(m) {
		if err := w.cluster.Barrier(w.term.ctx); err != nil {
			w.log.Warn("could not tell the other voters at once that a node is lost", "peer", m.Name, "err", err)
		}
	}
	w.log.Warn("a node was lost; its instances are started elsewhere", "peer", m.Name, "peer_id", m.NodeID,
		"instances", len(ran))
	w.metrics.losses.Inc()
	clusterEvent(w.term.ctx, w.local, "node.lost", m.NodeID, m.Name, nil)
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
