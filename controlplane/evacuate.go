package controlplane

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// evacuateLook is how often the leader looks for nodes that are alive, but impaired.
const evacuateLook = time.Second

// evacuateAgain is the delay between two evacuations of a node. A move that fails may have
// restarted a process.
var evacuateAgain = retry.Backoff{First: 2 * time.Second, Most: time.Minute}

// impairment is a fault that keeps a live node from running some of its instances.
type impairment struct {
	reason   string
	patience time.Duration // how long it must last
	affects  func(*pb.InstanceSpec) bool
}

var (
	// A command stays on a bad disk: it keeps its memory, and reaches its data through other voters.
	// The patience covers hosts that share their storage, and recover one after the other.
	badDisk = &impairment{"the disk of its node is bad", 2 * time.Second, func(s *pb.InstanceSpec) bool {
		return fact.KindOf(s) != fact.Command || s.GetProcess()
	}}
	// The patience lets the leadership move to a voter that the node reaches, which restarts nothing.
	noContact = &impairment{"its node has no contact with the leader", 6 * time.Second, func(s *pb.InstanceSpec) bool {
		return fact.StopsOnPartition(s) && !fact.HasSchedule(s)
	}}
)

// evacuation is the progress of moving the instances off one node.
type evacuation struct {
	cause   *impairment
	due     time.Time
	tries   int
	running atomic.Bool
}

// keepEvacuating moves instances off impaired nodes, while this node leads.
func (b *balancer) keepEvacuating() {
	ctx := b.term.ctx
	if b.recovery.waitRecovered(ctx) != nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	evacuations := map[string]*evacuation{} // by node id
	for now := range wake.Every(ctx, evacuateLook) {
		members := b.cluster.Members()
		for _, m := range members {
			switch cause, e := b.impairmentOf(m, members), evacuations[m.NodeID]; {
			case cause == nil:
				delete(evacuations, m.NodeID)
			case e == nil || e.cause != cause:
				evacuations[m.NodeID] = &evacuation{cause: cause, due: now.Add(cause.patience - evacuateLook/2)}
			case now.After(e.due) && !e.running.Swap(true):
				e.due, e.tries = now.Add(evacuateAgain.Delay(e.tries)), e.tries+1
				work.Go(func() {
					defer e.running.Store(false)
					b.evacuate(ctx, m, cause)
				})
			}
		}
	}
}

// impairmentOf returns what is wrong with another live node, or nil.
func (b *balancer) impairmentOf(m cluster.Member, members []cluster.Member) *impairment {
	switch {
	case !b.leases.unreliable(m):
		return nil
	case m.BadDisk && cluster.MostVotersWork(members, b.cluster.Voters()):
		return badDisk
	case !b.leases.connected(m.NodeID) && b.recovery.hasMostCopies() && time.Now().After(b.leases.endOn(m.NodeID)):
		return noContact
	}
	return nil
}

// evacuate moves the affected instances of a node to reliable nodes. If none has room, they stay.
func (b *balancer) evacuate(ctx context.Context, from cluster.Member, cause *impairment) {
	instances := slices.DeleteFunc(b.ledger.List("", from.NodeID), func(i *pb.Instance) bool {
		return !fact.Live(i.GetStatus()) || fact.RunsOnce(i.GetSpec()) || !cause.affects(i.GetSpec())
	})
	asking, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if len(instances) == 0 || cause == badDisk && b.isReady(asking, from.NodeID) { // gossip may be outdated or forged
		return
	}
	// A return would restart a resident guest once more.
	returning := slices.DeleteFunc(slices.Clone(instances), func(i *pb.Instance) bool { return fact.TraitsOf(i.GetSpec()).Resident })
	if err := b.noteOrigins(ctx, returning); err != nil {
		b.log.WarnContext(ctx, "could not record which instances leave a node; they won't return by themselves", "err", err)
	}
	var unreliable []string
	for _, m := range b.cluster.Members() {
		if m.BadDisk || b.leases.unreliable(m) {
			unreliable = append(unreliable, m.NodeID)
		}
	}
	if left := b.moveAll(ctx, instances, cause.reason, unreliable...).GetUnmoved(); len(left) > 0 && ctx.Err() == nil {
		b.log.WarnContext(ctx, "could not move all instances off an impaired node; retrying",
			"peer", from.Name, "reason", cause.reason, "instances", len(left), "err", left[0].GetMessage())
	}
}
