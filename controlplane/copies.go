package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// When a node is dead, its agent can't be asked. A new leader may not have its latest records: it
// may have been down at the time, or become a voter only recently. So it also asks the other voters
// for their copies.

// copiesTimeout limits how long a voter may take to send its copies, since recovery waits for it.
const copiesTimeout = time.Second

// collectCopies asks all other reachable voters for their copies of the nodes that have not
// answered. It closes the channel when they have answered or run out of time.
func (r *recovery) collectCopies() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.askVoters()
	}()
	return done
}

// collectLateCopies asks the voters that did not answer during recovery. Gossip may need longer
// than an election to see a voter again, and it may be the only one that knows what ran on a lost
// node.
func (r *recovery) collectLateCopies() {
	if r.waitRecovered(r.ctx) != nil {
		return
	}
	// Later, the copies could contain instances that were stopped and forgotten meanwhile.
	for time.Since(r.began) < ledger.KeepLost {
		changed := r.cluster.Changed()
		if r.askVoters() {
			close(r.allCopied)
			return
		}
		select {
		case <-changed:
		case <-time.After(copiesTimeout):
		case <-r.ctx.Done():
			return
		}
	}
}

// askVoters asks the reachable voters that have not sent their copies to this leader yet. It
// reports whether all voters have.
func (r *recovery) askVoters() bool {
	ctx, cancel := context.WithTimeout(r.ctx, copiesTimeout)
	defer cancel()
	silent := append(r.silentNodes(), r.copies.leftWithInstances()...)
	var (
		g       errgroup.Group
		missing atomic.Bool
	)
	for _, id := range r.cluster.Voters() {
		if id == r.cfg.NodeID || r.hasCopiesOf(id) {
			continue
		}
		m, ok := r.member(id)
		if !ok || !reachable(m) {
			missing.Store(true)
			continue
		}
		g.Go(func() error {
			if _, err := r.copies.pullCopies(ctx, m, silent); err != nil { // until it answers, other copies are used
				r.cfg.Log.Debug("a voter did not send its copies of silent nodes; retrying", "peer", m.Name, "err", err)
				missing.Store(true)
				return nil
			}
			r.noteCopiesOf(id)
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	return !missing.Load()
}

func (r *recovery) hasCopiesOf(voterID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.copied[voterID]
	return ok
}

func (r *recovery) noteCopiesOf(voterID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copied[voterID] = struct{}{}
}

// silentNodes returns the ids of registered nodes that have not answered this leader. They include
// lost nodes that were replaced.
func (r *recovery) silentNodes() []string {
	var silent []string
	for _, n := range r.fsm.Nodes() {
		left := n.GetState() == pb.NodeState_NODE_STATE_LEFT && n.GetLostBootId() == ""
		if !left && !r.hasAnswered(n.GetNodeId()) {
			silent = append(silent, n.GetNodeId())
		}
	}
	return silent
}

// copyKeeper looks after this voter's copies of other nodes' records: it exchanges them with other
// voters, and stores those of silent nodes.
type copyKeeper struct {
	*base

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
	conn, err := k.peers.Conn(voter.NodeID, voter.RPCAddr)
	if err != nil {
		return orphans, err
	}
	stream, err := pb.NewControlPlaneServiceClient(conn).ListCopies(ctx, &pb.ListCopiesRequest{NodeIds: of})
	if err != nil {
		return orphans, err
	}
	var all []*pb.Instance
	for {
		piece, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return orphans, nil
		}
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
	if k.reporters.reporting(id) || !k.isNews(id, positionOf(req), req.GetSilentFor().AsDuration()) {
		return nil
	}
	leader, ok := k.lastKnown(k.cluster.Leadership().NodeID)
	if !ok {
		return rpc.Errorf(rpc.NoLeader, "node %s knows no leader to ask for its copy of node %s", k.cfg.NodeName, id)
	}
	if _, err := k.pullCopiesWith(ctx, leader, []string{id}, k.takeCopy); err != nil {
		return fmt.Errorf("ask node %s for its copy of node %s: %w", leader.Name, id, err)
	}
	if k.isNews(id, positionOf(req), req.GetSilentFor().AsDuration()) {
		return rpc.Errorf(rpc.NoLeader, "node %s follows node %s, which lacks the newest copy of node %s",
			k.cfg.NodeName, leader.Name, id)
	}
	return nil
}

// ListCopies sends this node's copies of nodes that can't be asked themselves.
func (s *Server) ListCopies(req *pb.ListCopiesRequest, stream pb.ControlPlaneService_ListCopiesServer) error {
	for _, id := range req.GetNodeIds() {
		head, all := s.copies.copyOf(id)
		if head == nil {
			continue
		}
		if err := s.copies.sendCopies(stream, head, all); err != nil {
			return err
		}
	}
	return s.copies.sendCopies(stream, &pb.ListCopiesResponse{Settled: s.settled(), SilentFor: s.copies.orphansAge.get()}, s.ledger.Orphans())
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
