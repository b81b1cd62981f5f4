package instances

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// evacuateLook is how often the leader looks for nodes that are impaired.
const evacuateLook = time.Second

// evacuateAgain is the delay between two evacuations of a node. A move that fails may have
// restarted a process.
var evacuateAgain = retry.Backoff{First: 2 * time.Second, Most: time.Minute}

// impairment is a fault that keeps a node from running some of its instances.
type impairment struct {
	reason   string
	patience time.Duration // how long it must last
	affects  func(*pb.InstanceSpec) bool
}

var (
	// A command stays on a sick host: it keeps its memory, and reaches its data through other voters.
	setAside = &impairment{"its node is set aside", 0, func(s *pb.InstanceSpec) bool {
		return fact.KindOf(s) != fact.Command || s.GetProcess()
	}}
	// These instances have stopped, because their lease has ended. The patience lets the leadership
	// move to a voter that the node reaches, which restarts nothing.
	noContact = &impairment{"its node has no contact with the leader", 6 * time.Second, func(s *pb.InstanceSpec) bool {
		return fact.StopsOnPartition(s) && !fact.HasSchedule(s)
	}}
)

// evacuation is the progress of moving the instances off one node.
type evacuation struct {
	due     time.Time
	tries   int
	running atomic.Bool
}

// KeepEvacuating moves instances off impaired nodes, while this node leads.
func (b *Balancer) KeepEvacuating() {
	ctx := b.term.Ctx
	if b.recovery.WaitRecovered(ctx) != nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	type key struct {
		nodeID string
		cause  *impairment
	}
	for evacuations := map[key]*evacuation{}; ; {
		changed, before := b.cluster.Changed(), evacuations
		evacuations = map[key]*evacuation{}
		for _, m := range b.cluster.Members() {
			for _, cause := range b.impairmentsOf(m) {
				k := key{m.NodeID, cause}
				e := cmp.Or(before[k], &evacuation{due: time.Now().Add(cause.patience - evacuateLook/2)})
				evacuations[k] = e
				if time.Now().Before(e.due) || e.running.Swap(true) {
					continue
				}
				e.due, e.tries = time.Now().Add(evacuateAgain.Delay(e.tries)), e.tries+1
				work.Go(func() {
					defer e.running.Store(false)
					b.evacuate(ctx, m, cause)
				})
			}
		}
		select {
		case <-changed:
		case <-time.After(evacuateLook):
		case <-ctx.Done():
			return
		}
	}
}

// impairmentsOf returns what is wrong with another node. The records of a node that hasn't answered
// are only current once most voters have sent their copies.
func (b *Balancer) impairmentsOf(m cluster.Member) (all []*impairment) {
	if !b.leases.unreliable(m) {
		return nil
	}
	if m.Aside != nil && (b.recovery.HasAnswered(m.NodeID) || b.recovery.HasMostCopies()) {
		all = append(all, setAside)
	}
	if view.Reachable(m) && !b.leases.connected(m.NodeID) &&
		b.recovery.HasMostCopies() && time.Now().After(b.leases.endOn(m.NodeID)) {
		all = append(all, noContact)
	}
	return all
}

// evacuate moves the affected instances of a node to reliable nodes. If none has room, they stay.
func (b *Balancer) evacuate(ctx context.Context, from cluster.Member, cause *impairment) {
	instances := slices.DeleteFunc(b.ledger.List("", from.NodeID), func(i *pb.Instance) bool {
		return !fact.Live(i.GetStatus()) || fact.RunsOnce(i.GetSpec()) || !cause.affects(i.GetSpec())
	})
	asking, cancel := context.WithTimeout(ctx, view.CallTimeout)
	defer cancel()
	// Gossip may be outdated or forged.
	if len(instances) == 0 || cause == setAside && !from.Witnessed && b.isReady(asking, from.NodeID) {
		return
	}
	// A return would restart a resident guest once more.
	returning := slices.DeleteFunc(slices.Clone(instances), func(i *pb.Instance) bool { return fact.TraitsOf(i.GetSpec()).Resident })
	if err := b.noteOrigins(ctx, returning, cause == setAside); err != nil {
		b.log.WarnContext(ctx, "could not record which instances leave a node; they won't return by themselves", "err", err)
	}
	var unreliable []string
	for _, m := range b.cluster.Members() {
		if m.Sick() || b.leases.unreliable(m) {
			unreliable = append(unreliable, m.NodeID)
		}
	}
	if left := b.moveAll(ctx, instances, cause.reason, unreliable...).GetUnmoved(); len(left) > 0 && ctx.Err() == nil {
		b.log.WarnContext(ctx, "could not move all instances off an impaired node; retrying",
			"peer", from.Name, "reason", cause.reason, "instances", len(left), "err", left[0].GetMessage())
	}
}
