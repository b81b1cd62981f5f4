package instances

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// An instance that must never run twice (on_partition stop) runs only while its node holds a lease
// from the leader, called contact. The lease counts from when the node asked for it.
// docs/internals/decisions/006-on-partition.md explains why that is enough.
const (
	// LeaseLength is the length of a lease: longer than a failover takes, but not much longer than
	// it takes to notice a lost node. Never make it shorter than in an older version.
	LeaseLength = 4 * time.Second
	// contactMargin is added for the time that an agent takes to stop instances after its lease
	// expired, and for clocks that run at different rates.
	contactMargin = time.Second
	// holdPatience is how long a sick node may take to interrupt an instance. Then its
	// lease is withheld, which affects its other instances, too.
	holdPatience = 2 * time.Second
)

// Leases holds the leases that this leader has granted, and tells when they are over.
type Leases struct {
	term      *leadership.Term
	nodes     *view.Directory
	fsm       *raftfsm.FSM
	plans     *ledger.Term
	recovery  *leadership.Recovery
	orders    *orders
	reporters *view.Reporters
	gather    func(*pb.Instance) // is [Mover.gather]
	holding   singleflight.Group // by instance id

	mu       sync.Mutex          // guards the fields below
	granted  map[grant]time.Time // when this leader last granted each lease
	withheld map[string]int      // by node id: how many callers wait for the end of its lease
	earlier  time.Duration       // how long before this term the last lease of an earlier leader began, at least
}

// Renew renews a node's lease, if this node is verifiably the leader and knows which
// instances the node runs.
func (ls *Leases) Renew(ctx context.Context, req *pb.RenewContactRequest) (*pb.RenewContactResponse, error) {
	if err := rpc.OnlyNode(ctx, req.GetNodeId()); err != nil {
		return nil, err
	}
	node, ok := ls.fsm.Node(req.GetNodeId())
	if !ok {
		return nil, rpc.Errorf(rpc.NodeNotFound, "node %s is not registered", req.GetNodeId())
	}
	if node.GetEpoch() > req.GetNodeEpoch() { // it was declared lost, and learns that from the fence
		return &pb.RenewContactResponse{Fence: ls.term.FenceFor(req.GetNodeId())}, nil
	}
	if !ls.grant(grant{req.GetNodeId(), req.GetNodeEpoch()}, func() bool {
		now, _ := ls.fsm.Node(req.GetNodeId())
		return now.GetEpoch() == req.GetNodeEpoch()
	}) {
		return nil, rpc.Errorf(rpc.NoLeader,
			"node %s has not reported its instances to the new leader yet, or they are being moved; try again", node.GetName())
	}
	// Check this after the lease was recorded and before answering. Any later leader is then
	// elected after this point, and waits for leases from then on.
	if err := ls.term.LeadsStill(ctx); err != nil {
		return nil, err
	}
	resp := &pb.RenewContactResponse{Fence: ls.term.FenceFor(req.GetNodeId()), ValidFor: durationpb.New(LeaseLength)}
	if !ls.recovery.Recovering() && ls.allHeard() {
		resp.Cleared, resp.Superseded = ls.judgeWaiting(req)
	}
	return resp, nil
}

// judgeWaiting decides about the instances that wait on a node for permission to run.
func (ls *Leases) judgeWaiting(req *pb.RenewContactRequest) (cleared, superseded []string) {
	return ls.plans.Judge(ledger.Waits{NodeID: req.GetNodeId(), Generations: req.GetWaiting(),
		Hold: ls.hold, Gather: ls.gather,
		Unreliable: func(nodeID string) bool {
			m, _ := ls.nodes.Member(nodeID)
			return ls.unreliable(m)
		},
		Outdating: func(i *pb.Instance) *pb.Step {
			return release.Outdating(release.History(ls.fsm.Releases(fact.AppOf(i.GetSpec().GetName()))).Active(), i)
		},
		Ended: func(nodeID string, epoch uint64) bool {
			return ls.nodes.HasLeft(nodeID) || ls.over(grant{nodeID, epoch}) && !time.Now().Before(ls.endsBy(ls.over))
		}}, time.Now())
}

// hold ends the guest of a process in the background. Its successor keeps asking, so a failure is
// retried.
func (ls *Leases) hold(i *pb.Instance) {
	ls.holding.DoChan(i.GetInstanceId(), func() (any, error) {
		ctx, cancel := context.WithTimeout(ls.term.Ctx, RequestsWithin)
		defer cancel()
		sent := time.Now()
		err := ls.interrupt(ctx, i)
		if err == nil {
			ls.plans.Held(i, sent)
		}
		return nil, err
	})
}

// unreliable reports whether another node may be alive, but never carry out an order. One that is
// set aside may keep dying and returning.
func (ls *Leases) unreliable(m cluster.Member) bool {
	return m.NodeID != ls.nodes.SelfID && (m.Aside != nil || view.Reachable(m) && (m.BadDisk || !ls.connected(m.NodeID)))
}

// connected reports whether a node has answered this leader, and its reports arrive.
func (ls *Leases) connected(nodeID string) bool {
	return ls.recovery.HasAnswered(nodeID) && ls.reporters.Reporting(nodeID)
}

// interrupt returns nil once an instance doesn't run, and needs permission to run again.
//
// If an unreliable node doesn't confirm that, the end of its lease counts instead. That doesn't
// stop an instance that has yet to start, or a command that has taken its volume.
func (ls *Leases) interrupt(ctx context.Context, i *pb.Instance) error {
	m, _ := ls.nodes.Member(i.GetNodeId())
	if !ls.unreliable(m) || i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING || fact.PausesProcess(i.GetSpec()) {
		return ls.orders.orderHold(ctx, i)
	}
	sent := time.Now()
	patient, cancel := context.WithTimeout(ctx, holdPatience)
	defer cancel()
	if !ls.connected(m.NodeID) || ls.orders.orderHold(patient, i) != nil {
		if err := ls.holdOrExpire(ctx, i); err != nil {
			return err
		}
	}
	ls.plans.Held(i, sent)
	return nil
}

// holdOrExpire withholds the lease of an instance's node, until the node has interrupted the
// instance or its last lease has expired.
func (ls *Leases) holdOrExpire(ctx context.Context, i *pb.Instance) error {
	ls.withhold(i.GetNodeId(), 1)
	defer ls.withhold(i.GetNodeId(), -1)
	end := ls.endOn(i.GetNodeId())
	leased, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	err := ls.orders.orderHold(leased, i)
	if err == nil {
		return nil
	}
	<-leased.Done()
	if time.Now().Before(end) {
		return err
	}
	return ls.term.LeadsStill(ctx) // a later leader may have renewed the lease
}

func (ls *Leases) withhold(nodeID string, callers int) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.withheld[nodeID] += callers
}

// endOn returns when the last lease of a node has expired.
func (ls *Leases) endOn(nodeID string) time.Time {
	return ls.endsBy(func(to grant) bool { return to.nodeID == nodeID })
}

// DateEarlier asks the voters when they last confirmed an earlier term. Each lease of an earlier
// leader began before a majority did so. Without their answers, these leases count from the
// election.
//
// Two majorities share a voter only if the voters have hardly changed. So leases also count from
// the last change.
func (ls *Leases) DateEarlier(configuredAt func() time.Time) {
	confirmed, ok := ls.term.EarlierConfirmedAt(ls.term.Ctx)
	if !ok {
		return
	}
	before := min(ls.term.Began.Sub(confirmed), ls.term.Began.Sub(configuredAt()))
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.earlier = max(0, before)
}

// grant identifies the holder of a lease: a node during one of its epochs.
type grant struct {
	nodeID string
	epoch  uint64
}

// grant records a new lease, if the node has answered this leader and may reports true. The lease
// counts from here, before the node learns of it.
func (ls *Leases) grant(to grant, may func() bool) bool {
	if !ls.recovery.HasAnswered(to.nodeID) {
		return false
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.withheld[to.nodeID] > 0 {
		return false
	}
	ls.granted[to] = time.Now()
	return may()
}

// endsBy returns when the last lease has expired that an earlier leader granted, or that this
// leader granted to a node since declared lost.
func (ls *Leases) endsBy(over func(grant) bool) time.Time {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	last := ls.term.Began.Add(-ls.earlier)
	if at := ls.lastGrantLocked(over); at.After(last) {
		last = at
	}
	return last.Add(LeaseLength + contactMargin)
}

// lastGrantLocked returns when this leader last granted a lease for an epoch that is over.
func (ls *Leases) lastGrantLocked(over func(grant) bool) (last time.Time) {
	for to, at := range ls.granted {
		if at.After(last) && over(to) {
			last = at
		}
	}
	return last
}

// over reports whether a lease can't be renewed, because its node was declared lost.
func (ls *Leases) over(to grant) bool {
	n, known := ls.fsm.Node(to.nodeID)
	return !known || n.GetEpoch() > to.epoch
}

// allHeard reports whether this leader knows of every instance that runs under a lease: either each
// node has reported, or the leases of earlier leaders have expired.
func (ls *Leases) allHeard() bool {
	return time.Now().After(ls.endsBy(func(grant) bool { return false })) || len(ls.recovery.SilentNodes()) == 0
}

// waitEnded delays the first start or move of an instance that must not run twice. An earlier
// leader may have started it on a node that has not reported yet, or this leader on a node that was
// declared lost before it answered.
func (ls *Leases) waitEnded(ctx context.Context, spec *pb.InstanceSpec) error {
	if !fact.StopsOnPartition(spec) {
		return nil
	}
	for {
		wait := ls.firstStartIn()
		if wait <= 0 {
			return nil
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return rpc.Errorf(rpc.Timeout,
				"the instance must not run twice (on_partition stop), and a node that was lost or has not "+
					"reported yet may still run it; try again: %w", ctx.Err())
		}
	}
}

// firstStartIn returns how long the first start of an instance that must not run twice has to wait.
func (ls *Leases) firstStartIn() time.Duration {
	if ls.allHeard() {
		return ls.lostRunFor()
	}
	return time.Until(ls.endsBy(ls.over))
}

// lostRunFor returns how long the nodes that this leader declared lost may still run
// instances under a lease.
func (ls *Leases) lostRunFor() time.Duration {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return time.Until(ls.lastGrantLocked(ls.over).Add(LeaseLength + contactMargin))
}
