package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// copyKeeper looks after this voter's copies of other nodes' records: it exchanges them with other
// voters, and stores those of silent nodes.
type copyKeeper struct {
	nodes      *directory
	cluster    Cluster
	fsm        *raftfsm.FSM
	peers      *rpc.Peers
	started    time.Time
	ledger     *ledger.Ledger
	reporters  *reporters
	usages     *usages
	log        *slog.Logger
	copiesPath string

	// held while a voter's copy is compared with this node's and taken over; lock it before the ledger
	copying    sync.Mutex
	copiesFile *copiesFile
	orphansAge orphansAge
}

// leftWithInstances returns the ids of nodes that have left, although this node's copy has live
// instances there. This node may have been away while they ended.
func (k *copyKeeper) leftWithInstances() (ids []string) {
	for _, n := range k.fsm.Nodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_LEFT && k.ledger.Usage(n.GetNodeId()).Instances > 0 {
			ids = append(ids, n.GetNodeId())
		}
	}
	return ids
}

// pullCopies fetches a voter's copies of some nodes, and keeps those that are newer than this
// node's. It also adopts and returns the voter's list of instances that no node has.
func (k *copyKeeper) pullCopies(ctx context.Context, voter cluster.Member, of []string) (orphanList, error) {
	return k.pullCopiesWith(ctx, voter, of, func(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance) {
		// A voter that has restarted accepts any journal, also one that this node knows to be outdated.
		if from := head.GetRecovered(); from == nil || from.GetVersion() >= k.ledger.JournalVersion(head.GetNodeId()) {
			k.takeCopy(head, silentFor, all)
		}
	})
}

// pullCopiesWith is like pullCopies, but passes the copies to take.
func (k *copyKeeper) pullCopiesWith(ctx context.Context, voter cluster.Member, of []string,
	take func(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance)) (orphans orphanList, err error) {
	conn := k.peers.Conn(voter.NodeID, voter.RPCAddr)
	var all []*pb.Instance
	stream, err := pb.NewControlPlaneServiceClient(conn).ListCopies(ctx, &pb.ListCopiesRequest{NodeIds: of})
	for piece, err := range rpc.Messages(stream, err) {
		if err != nil {
			return orphans, err
		}
		all = append(all, piece.GetInstances()...)
		k.usages.hear(piece.GetUsages(), time.Now())
		if piece.GetMore() {
			continue
		}
		if id := piece.GetNodeId(); id == "" {
			k.takeOrphans(all, piece.GetSilentFor())
			orphans = orphanList{all, piece.GetSettled()}
		} else if slices.Contains(of, id) {
			take(piece, piece.GetSilentFor().AsDuration(), all)
		}
		all = nil
	}
	return orphans, nil
}

// orphanList is a voter's list of the instances that no node has.
type orphanList struct {
	instances []*pb.Instance
	settled   bool // the voter leads and has recovered, so the list is complete
}

// takeCopy replaces this node's copy of a node by a voter's, if that is newer.
func (k *copyKeeper) takeCopy(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance) {
	nodeID, at := head.GetNodeId(), positionOf(head)
	k.copying.Lock()
	defer k.copying.Unlock()
	if k.isNews(nodeID, at, silentFor) {
		k.ledger.NodeListed(nodeID, at, k.ledger.Trusted(nodeID, at, all))
		k.reporters.copied(nodeID, silentFor)
	}
}

// isNews reports whether a voter's copy of a node is newer than this node's. If the copies come
// from different runs of the agent, the one that was updated last is newer.
func (k *copyKeeper) isNews(nodeID string, copied ledger.Position, silentFor time.Duration) bool {
	ours := k.ledger.Position(nodeID)
	if copied.BootID == "" || ours.BootID == copied.BootID {
		return copied.BootID != "" && copied.Seq > ours.Seq
	}
	silent, ever := k.reporters.silence(nodeID)
	return !ever || silentFor < silent
}

// positionOf returns the position of the copy that a message describes.
func positionOf(m interface {
	GetBootId() string
	GetSeq() uint64
}) ledger.Position {
	return ledger.Position{BootID: m.GetBootId(), Seq: m.GetSeq()}
}

// catchUp fetches the leader's copy of a node that it suspects, if that is newer than this node's.
// It returns an error unless this node then has that copy: it may still follow an earlier leader.
func (k *copyKeeper) catchUp(ctx context.Context, req *pb.CheckNodeRequest) error {
	id := req.GetNodeId()
	if k.nodes.reportsFully(id) || !k.isNews(id, positionOf(req), req.GetSilentFor().AsDuration()) {
		return nil
	}
	leader, ok := k.nodes.lastKnown(k.cluster.Leadership().NodeID)
	if !ok {
		return rpc.Errorf(rpc.NoLeader, "node %s knows no leader to ask for its copy of node %s", k.nodes.selfName, id)
	}
	if _, err := k.pullCopiesWith(ctx, leader, []string{id}, k.takeCopy); err != nil {
		return fmt.Errorf("ask node %s for its copy of node %s: %w", leader.Name, id, err)
	}
	if k.isNews(id, positionOf(req), req.GetSilentFor().AsDuration()) {
		return rpc.Errorf(rpc.NoLeader, "node %s follows node %s, which lacks the newest copy of node %s",
			k.nodes.selfName, leader.Name, id)
	}
	return nil
}

// serve sends this node's copies of nodes that can't be asked themselves. settled reports whether
// this node leads and has recovered.
func (k *copyKeeper) serve(req *pb.ListCopiesRequest, stream pb.ControlPlaneService_ListCopiesServer, settled func() bool) error {
	for _, id := range req.GetNodeIds() {
		head, all := k.copyOf(id)
		if head == nil {
			continue
		}
		if err := k.sendCopies(stream, head, all); err != nil {
			return err
		}
	}
	head := &pb.ListCopiesResponse{Settled: settled(), SilentFor: k.orphansAge.get()}
	return k.sendCopies(stream, head, k.ledger.Orphans())
}

// copyOf returns this node's copy of another one, or nil if it has none.
func (k *copyKeeper) copyOf(nodeID string) (head *pb.ListCopiesResponse, all []*pb.Instance) {
	at, all := k.ledger.CopyOf(nodeID)
	silent, ever := k.reporters.silence(nodeID)
	if at.BootID == "" || !ever {
		return nil, nil
	}
	return &pb.ListCopiesResponse{NodeId: nodeID, BootId: at.BootID, Seq: at.Seq, SilentFor: durationpb.New(silent),
		Recovered: k.ledger.Recovered(nodeID)}, all
}

func (k *copyKeeper) sendCopies(stream pb.ControlPlaneService_ListCopiesServer, head *pb.ListCopiesResponse,
	all []*pb.Instance) error {
	parts := rpc.Parts(all)
	for n, part := range parts {
		piece := proto.CloneOf(head)
		piece.Instances, piece.More = part, n < len(parts)-1
		piece.Usages = k.usages.all(part)
		if err := stream.Send(piece); err != nil {
			return err
		}
	}
	return nil
}

// followEpochs turns the instances of lost nodes into orphans, on every node that has copies.
func (k *copyKeeper) followEpochs(ctx context.Context) {
	for {
		began, changed := time.Now(), k.fsm.Changed()
		k.ledger.EpochsRaised(k.fsm.Nodes(), k.nodes.reportsFully, time.Now())
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		retry.Pause(ctx, burst-time.Since(began))
	}
}

// pullFrom fetches one agent's list, unless the ledger is up to date.
func (k *copyKeeper) pullFrom(ctx context.Context, fence *pb.Fence, m cluster.Member) error {
	agent := k.nodes.agent(m)
	known := k.ledger.Position(m.NodeID)
	var at ledger.Position
	var all []*pb.Instance
	stream, err := agent.ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{
		Fence: fence, HaveBootId: known.BootID, HaveSeq: known.Seq,
	})
	for page, err := range rpc.Messages(stream, err) {
		if err != nil {
			return err
		}
		if page.GetUnchanged() {
			k.reporters.copied(m.NodeID, 0)
			return nil
		}
		if at.BootID == "" && k.ledger.JournalHeard(m.NodeID, page.GetJournal()) {
			return nil // the known records are newer
		}
		k.usages.hear(page.GetUsages(), time.Now())
		at = ledger.Position{BootID: page.GetBootId(), Seq: page.GetSeq()}
		all = append(all, ownRecords(m.NodeID, page.GetInstances())...)
	}
	if at.BootID == "" {
		return errors.New("the agent's list has no boot id")
	}
	k.ledger.NodeListed(m.NodeID, at, all)
	k.reporters.copied(m.NodeID, 0)
	return nil
}
