package nodes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// ErrRemoved is the end of the error for a node that returns after `node remove`.
var ErrRemoved = errors.New("was removed from the cluster; to add the host again, empty its data directory")

// Registrar writes nodes into the metadata, and decides what a returning node keeps.
type Registrar struct {
	term     *leadership.Term
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	ledger   *ledger.Ledger
	log      *slog.Logger
	copies   *view.Copies
	losses   *LossWatch
	recovery *leadership.Recovery
	router   *routing.Router

	madeUpFor func(names map[string]string) (ids []string)

	admission admission
	naming    sync.RWMutex // held for writing while a node loses its name, for reading by other registrations

	mu      sync.Mutex           // guards doubted
	doubted map[string]time.Time // by node id, since when its journal waits for a voter's answer
}

// NewRegistrar returns the registrar of a term. MadeUpFor gets the names of a returning node's
// instances by id, and returns those that a repair of their app has replaced.
func NewRegistrar(
	v *view.View, t *leadership.Term, r *leadership.Recovery, losses *LossWatch, rt *routing.Router,
	madeUpFor func(names map[string]string) (ids []string),
) *Registrar {
	return &Registrar{
		term: t, nodes: v.Directory, cluster: v.Cluster, fsm: v.FSM, ledger: v.Ledger, log: v.Log,
		copies: v.Copies, losses: losses, recovery: r, router: rt, madeUpFor: madeUpFor,
		doubted: map[string]time.Time{},
	}
}

// Register adds a node to the metadata, or returns why it can't.
func (rg *Registrar) Register(ctx context.Context, req *pb.RegisterNodeRequest) (*pb.RegisterNodeResponse, error) {
	node := req.GetNode()
	if !fact.ValidID(node.GetNodeId()) || !fact.ValidName(node.GetName()) {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"node %q (%s): want a name of 1 to 64 letters, digits, dots, dashes or underscores, and a UUID",
			node.GetName(), node.GetNodeId())
	}
	if err := rpc.OnlyNode(ctx, node.GetNodeId()); err != nil {
		return nil, err
	}
	if size := proto.Size(node); size > maxNode { // every voter keeps it
		return nil, rpc.Errorf(rpc.InvalidRequest, "the labels and settings of node %q take %d bytes, more than %d",
			node.GetName(), size, maxNode)
	}
	if feature.TooOld(node.GetCapabilities()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", &feature.TooOldError{Names: []string{node.GetName()}})
	}
	ours := rg.cluster.ClusterID()
	if theirs := req.GetClusterId(); theirs != "" && theirs != ours {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"node %q belongs to cluster %s, but this is cluster %s; "+
				"to let it join this one, start it with an empty data directory", node.GetName(), theirs, ours)
	}
	if rg.fsm.Setting(raftfsm.SettingRemoved(node.GetNodeId())) == raftfsm.Removed {
		return nil, rpc.Errorf(rpc.InvalidRequest, "node %q %w", node.GetName(), ErrRemoved)
	}
	known, _ := rg.fsm.Node(node.GetNodeId())
	if at := known.GetGossipAddr(); at != node.GetGossipAddr() && rg.cluster.NameAt(ctx, node.GetNodeId(), at) != "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", &cluster.CopiedError{NodeID: node.GetNodeId(), Addr: at})
	}
	if err := rg.replaceOutdated(ctx, node.GetNodeId(), req.GetJournal()); err != nil {
		return nil, err
	}
	known, ok := rg.fsm.Node(node.GetNodeId())
	if !ok || !sameRegistration(known, node) {
		done, busy := rg.admission.enter()
		if busy > 0 {
			err := rpc.Errorf(rpc.ResourceExhausted, "many nodes are registering; node %q has to wait %s",
				node.GetName(), busy.Round(time.Millisecond))
			err.RetryAfter = busy
			return nil, err
		}
		err := rg.putNode(ctx, node)
		done()
		if err != nil {
			return nil, err
		}
		if known, ok = rg.fsm.Node(node.GetNodeId()); !ok {
			return nil, rpc.Errorf(rpc.Internal, "node %q was registered, but is missing from the metadata", node.GetName())
		}
	}
	if known.GetState() == pb.NodeState_NODE_STATE_ACTIVE &&
		rg.nodes.IsDraining(known) { // the mirror in etcd shows only the state
		if err := rg.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{
			NodeId: node.GetNodeId(), State: pb.NodeState_NODE_STATE_DRAINING}}}); err != nil {
			return nil, fmt.Errorf("drain node %q again: %w", node.GetName(), err)
		}
	}
	rg.router.Forget(node.GetNodeId()) // it may have restarted
	superseded, err := rg.superseded(ctx, node.GetNodeId(), req.GetResuming())
	if err != nil {
		return nil, err
	}
	superseded = append(superseded, rg.madeUpFor(req.GetResumingNames())...)
	if err := rg.learnUnknown(ctx, known, req.GetResuming()); err != nil {
		return nil, err
	}
	return &pb.RegisterNodeResponse{ClusterId: ours, Epoch: known.GetEpoch(), Term: rg.term.Fence.GetTerm(),
		Superseded: superseded, JournalVersion: rg.ledger.JournalVersion(node.GetNodeId()),
		Ended: rg.copies.EndedSince(node.GetNodeId(), req.GetJournal())}, nil
}

const (
	// maxNode limits what the metadata contains about a node, in bytes.
	maxNode = 64 << 10
	// registerAtOnce limits how many registrations wait for the Raft log together. Raft writes them
	// with one sync of the disk.
	registerAtOnce = 16
	// longestWait limits how long a node is told to wait, since the leader may become faster.
	longestWait = 15 * time.Second
	// freeNameAgain is the delay before a node asks again for the name of one that may be alive.
	freeNameAgain = time.Second
	// firstGuess is the least time that a registration is expected to take.
	firstGuess = 100 * time.Millisecond
)

// admission admits registrations at the rate at which they are written. The others are told when to
// come back. If they all waited here instead, their calls would time out, and each would start
// again.
type admission struct {
	mu   sync.Mutex // guards the fields below
	busy int
	took time.Duration // average of the latest registrations
	next time.Time     // when the last node that was sent away should come back
}

// enter returns how long the caller must wait before it asks again. If that is 0, it may write, and
// must call done afterwards.
func (a *admission) enter() (done func(), wait time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	began := time.Now()
	if a.busy >= registerAtOnce {
		took := max(a.took, firstGuess)
		soonest, latest := began.Add(took), began.Add(longestWait)
		if a.next = a.next.Add(took / registerAtOnce); a.next.Before(soonest) {
			a.next = soonest
		} else if a.next.After(latest) {
			a.next = latest
		}
		return nil, a.next.Sub(began)
	}
	a.busy++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.busy--
		a.took += (time.Since(began) - a.took) / 4
	}, 0
}

// superseded returns which of the instances that a returning node is about to resume were stopped
// or started elsewhere while it was away. It excludes those that are only being started elsewhere:
// that may fail, and then the node has the only copy.
func (rg *Registrar) superseded(ctx context.Context, nodeID string, resuming map[string]uint64) ([]string, error) {
	if len(resuming) == 0 {
		return nil, nil
	}
	if err := rg.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	var gone []string
	for id, generation := range resuming {
		if known := rg.ledger.Shown(id); known.GetGeneration() > generation || ledger.StoppedElsewhere(known, nodeID) {
			gone = append(gone, id)
		}
	}
	return gone, nil
}

// learnUnknown fetches the records of a node that is about to drop instances which this leader has
// never heard of. That happens if all voters restart, and declare the node lost with an older copy
// of its records. The instances then start again like the others of a lost node.
func (rg *Registrar) learnUnknown(ctx context.Context, n *pb.Node, resuming map[string]uint64) error {
	if n.GetEpoch() == 0 || !view.AnyUnknown(rg.ledger, slices.Collect(maps.Keys(resuming))) {
		return nil
	}
	if err := rg.copies.PullFrom(ctx, rg.term.FenceFor(n.GetNodeId()), view.Unseen(n)); err != nil {
		return rpc.Errorf(rpc.CommunicationFailure, "ask node %s which instances it has recovered: %w", n.GetName(), err)
	}
	return nil
}

// putNode writes a node into the metadata, and takes its name from another one that has lost it.
func (rg *Registrar) putNode(ctx context.Context, node *pb.Node) error {
	put := func() error {
		rg.naming.RLock()
		defer rg.naming.RUnlock()
		return rg.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}})
	}
	err := put()
	if taken, ok := errors.AsType[*raftfsm.NameTakenError](err); ok {
		if err := rg.freeName(ctx, taken, node); err != nil {
			return err
		}
		rg.log.InfoContext(ctx, "a node takes the name of another one, which is gone or has a new name",
			"peer", node.GetName(), "peer_id", node.GetNodeId(), "replaced_id", taken.NodeID)
		err = put()
	}
	if err != nil {
		return fmt.Errorf("register node %q: %w", node.GetName(), err)
	}
	return nil
}

// freeName takes a name from the node that has it in the metadata. It returns an error while that
// node lives under this name, or may do so. Gossip needs seconds to notice that it is gone.
func (rg *Registrar) freeName(ctx context.Context, taken *raftfsm.NameTakenError, node *pb.Node) error {
	old, _ := rg.nodes.LastKnown(taken.NodeID)
	if view.Reachable(old) && old.Name != taken.Name { // it is about to register its new name
		return rg.dropName(ctx, taken)
	}
	if view.Reachable(old) && old.RPCAddr != node.GetRpcAddr() {
		switch rg.cluster.NameAt(ctx, old.NodeID, old.GossipAddr) {
		case "":
		case taken.Name:
			return rpc.Errorf(rpc.InvalidRequest, "%w", taken)
		default: // it has restarted with a new name, and gossip hasn't told this node yet
			return rg.dropName(ctx, taken)
		}
	}
	if err := rg.recovery.WaitRecovered(ctx); err != nil {
		return err
	}
	if missed, err := rg.losses.missed(taken.NodeID); err == nil && missed {
		owner, _ := rg.fsm.Node(taken.NodeID)
		if _, renamed := rg.fsm.Node(node.GetNodeId()); renamed && !owner.GetGivenUp() {
			// After a power failure, hosts return one by one. The other node may still come back with
			// its instances, under a new name, too.
			return rg.dropName(ctx, taken)
		}
		// A host that lost its disk returns with another id. So the old node is lost, and its instances
		// start elsewhere.
		if rg.losses.declareLost(old) {
			return nil
		}
	}
	busy := rpc.Errorf(rpc.CommunicationFailure, "the old node %q (%s) may still be alive; try again", taken.Name, taken.NodeID)
	busy.RetryAfter = freeNameAgain
	return busy
}

// dropName replaces the name of a node by its id until it registers again.
func (rg *Registrar) dropName(ctx context.Context, taken *raftfsm.NameTakenError) error {
	rg.naming.Lock()
	defer rg.naming.Unlock()
	owner, _ := rg.fsm.Node(taken.NodeID)
	if owner.GetName() != taken.Name { // it has just registered its new one
		return nil
	}
	nameless := proto.CloneOf(owner)
	nameless.Name = owner.GetNodeId()
	return rg.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: nameless}}})
}

// sameRegistration reports whether the metadata already has what a node registers.
func sameRegistration(known, said *pb.Node) bool {
	switch known.GetState() {
	case pb.NodeState_NODE_STATE_LEFT, pb.NodeState_NODE_STATE_LOST:
		// it is back, and registering makes it active
		return false
	}
	if known.GetGivenUp() || known.GetEpoch() < said.GetEpoch() {
		return false
	}
	k := proto.CloneOf(known)
	k.Epoch, k.LostBootId, k.LostSeq, k.State = said.GetEpoch(), said.GetLostBootId(), said.GetLostSeq(), said.GetState()
	k.LostAt = said.GetLostAt()
	return proto.Equal(k, said)
}
