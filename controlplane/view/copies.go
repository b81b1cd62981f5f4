package view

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

// Copies looks after this voter's copies of other nodes' records: it exchanges them with other
// voters, and stores those of silent nodes.
type Copies struct {
	nodes      *Directory
	cluster    Cluster
	fsm        *raftfsm.FSM
	peers      *rpc.Peers
	started    time.Time
	ledger     *ledger.Ledger
	reporters  *Reporters
	usages     *Usages
	log        *slog.Logger
	copiesPath string

	// held while a voter's copy is compared with this node's and taken over; lock it before the ledger
	copying    sync.Mutex
	copiesFile *copiesFile
	orphansAge orphansAge
}

// LeftWithInstances returns the ids of nodes that have left, although this node's copy has live
// instances there. This node may have been away while they ended.
func (k *Copies) LeftWithInstances() (ids []string) {
	for _, n := range k.fsm.Nodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_LEFT && k.ledger.Usage(n.GetNodeId()).Instances > 0 {
			ids = append(ids, n.GetNodeId())
		}
	}
	return ids
}

// Pull fetches a voter's copies of some nodes, and keeps those that are newer than this
// node's. It also adopts and returns the voter's list of instances that no node has.
func (k *Copies) Pull(ctx context.Context, voter cluster.Member, of []string) (OrphanList, error) {
	return k.pullCopiesWith(ctx, voter, of, func(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance) {
		// A voter that has restarted accepts any journal, also one that this node knows to be outdated.
		if from := head.GetRecovered(); from == nil || from.GetVersion() >= k.ledger.JournalVersion(head.GetNodeId()) {
			k.takeCopy(head, silentFor, all)
		}
	})
}

// pullCopiesWith is like Pull, but passes the copies to take.
func (k *Copies) pullCopiesWith(ctx context.Context, voter cluster.Member, of []string,
	take func(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance)) (orphans OrphanList, err error) {
	conn := k.peers.Conn(voter.NodeID, voter.RPCAddr)
	var all []*pb.Instance
	stream, err := pb.NewControlPlaneServiceClient(conn).ListCopies(ctx, &pb.ListCopiesRequest{NodeIds: of})
	for piece, err := range rpc.Messages(stream, err) {
		if err != nil {
			return orphans, err
		}
		all = append(all, piece.GetInstances()...)
		k.usages.Hear(piece.GetUsages(), time.Now())
		if piece.GetMore() {
			continue
		}
		if id := piece.GetNodeId(); id == "" {
			k.takeOrphans(all, piece.GetSilentFor())
			orphans = OrphanList{all, piece.GetSettled()}
		} else if slices.Contains(of, id) {
			take(piece, piece.GetSilentFor().AsDuration(), all)
		}
		all = nil
	}
	return orphans, nil
}

// OrphanList is a voter's list of the instances that no node has.
type OrphanList struct {
	instances []*pb.Instance
	settled   bool // the voter leads and has recovered, so the list is complete
}

// takeCopy replaces this node's copy of a node by a voter's, if that is newer.
func (k *Copies) takeCopy(head *pb.ListCopiesResponse, silentFor time.Duration, all []*pb.Instance) {
	nodeID, at := head.GetNodeId(), PositionOf(head)
	k.copying.Lock()
	defer k.copying.Unlock()
	if k.IsNews(nodeID, at, silentFor) {
		k.ledger.NodeListed(nodeID, at, k.ledger.Trusted(nodeID, at, all))
		k.reporters.Copied(nodeID, silentFor)
	}
}

// IsNews reports whether a voter's copy of a node is newer than this node's. If the copies come
// from different runs of the agent, the one that was updated last is newer.
func (k *Copies) IsNews(nodeID string, copied ledger.Position, silentFor time.Duration) bool {
	ours := k.ledger.Position(nodeID)
	if copied.BootID == "" || ours.BootID == copied.BootID {
		return copied.BootID != "" && copied.Seq > ours.Seq
	}
	silent, ever := k.reporters.Silence(nodeID)
	return !ever || silentFor < silent
}

// PositionOf returns the position of the copy that a message describes.
func PositionOf(m interface {
	GetBootId() string
	GetSeq() uint64
}) ledger.Position {
	return ledger.Position{BootID: m.GetBootId(), Seq: m.GetSeq()}
}

// catchUp fetches the leader's copy of a node that it suspects, if that is newer than this node's.
// It returns an error unless this node then has that copy: it may still follow an earlier leader.
func (k *Copies) catchUp(ctx context.Context, req *pb.CheckNodeRequest) error {
	id := req.GetNodeId()
	if k.nodes.reportsFully(id) || !k.IsNews(id, PositionOf(req), req.GetSilentFor().AsDuration()) {
		return nil
	}
	leader, ok := k.nodes.LastKnown(k.cluster.Leadership().NodeID)
	if !ok {
		return rpc.Errorf(rpc.NoLeader, "node %s knows no leader to ask for its copy of node %s", k.nodes.SelfName, id)
	}
	if _, err := k.pullCopiesWith(ctx, leader, []string{id}, k.takeCopy); err != nil {
		return fmt.Errorf("ask node %s for its copy of node %s: %w", leader.Name, id, err)
	}
	if k.IsNews(id, PositionOf(req), req.GetSilentFor().AsDuration()) {
		return rpc.Errorf(rpc.NoLeader, "node %s follows node %s, which lacks the newest copy of node %s",
			k.nodes.SelfName, leader.Name, id)
	}
	return nil
}

// Serve sends this node's copies of nodes that can't be asked themselves. settled reports whether
// this node leads and has recovered.
func (k *Copies) Serve(req *pb.ListCopiesRequest, stream pb.ControlPlaneService_ListCopiesServer, settled func() bool) error {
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
func (k *Copies) copyOf(nodeID string) (head *pb.ListCopiesResponse, all []*pb.Instance) {
	at, all := k.ledger.CopyOf(nodeID)
	silent, ever := k.reporters.Silence(nodeID)
	if at.BootID == "" || !ever {
		return nil, nil
	}
	return &pb.ListCopiesResponse{NodeId: nodeID, BootId: at.BootID, Seq: at.Seq, SilentFor: durationpb.New(silent),
		Recovered: k.ledger.Recovered(nodeID)}, all
}

func (k *Copies) sendCopies(stream pb.ControlPlaneService_ListCopiesServer, head *pb.ListCopiesResponse,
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

// FollowEpochs turns the instances of lost nodes into orphans, on every node that has copies.
func (k *Copies) FollowEpochs(ctx context.Context) {
	for {
		began, changed := time.Now(), k.fsm.Changed()
		k.ledger.EpochsRaised(k.fsm.Nodes(), k.nodes.reportsFully, time.Now())
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		retry.Pause(ctx, Burst-time.Since(began))
	}
}

// PullFrom fetches one agent's list, unless the ledger is up to date.
func (k *Copies) PullFrom(ctx context.Context, fence *pb.Fence, m cluster.Member) error {
	agent := k.nodes.Agent(m)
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
			k.reporters.Copied(m.NodeID, 0)
			return nil
		}
		if at.BootID == "" && k.ledger.JournalHeard(m.NodeID, page.GetJournal()) {
			return nil // the known records are newer
		}
		k.usages.Hear(page.GetUsages(), time.Now())
		at = ledger.Position{BootID: page.GetBootId(), Seq: page.GetSeq()}
		all = append(all, OwnRecords(m.NodeID, page.GetInstances())...)
	}
	if at.BootID == "" {
		return errors.New("the agent's list has no boot id")
	}
	k.ledger.NodeListed(m.NodeID, at, all)
	k.reporters.Copied(m.NodeID, 0)
	return nil
}
