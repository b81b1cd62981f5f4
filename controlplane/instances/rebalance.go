package instances

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// moveWithin limits an optional move, which may wait for a process to listen or a job to end.
	moveWithin = 10 * time.Minute
	// drainWaits is how long a drain waits for an optional move in progress to stop its old copy.
	drainWaits = 10 * time.Second
	// stepWithin limits a readiness check, and a change of the list of displaced instances.
	stepWithin = 5 * time.Second
	// runMargin is how long before its next run a schedule stops being movable.
	runMargin = 30 * time.Second
)

// The turns of a balancer.
const (
	planTurn = "plan" // from making a plan until its last move has ended
	moveTurn = "move" // from the last check of a move until its old copy has stopped
	listTurn = "list" // while the list of displaced instances changes
)

// Balancer makes the optional moves, one at a time: those of a rebalance, and the returns after a
// drain.
type Balancer struct {
	*Mover

	flushDNS func(context.Context) // may be nil

	turns leadership.Turns

	mu        sync.Mutex // guards all below
	drains    int        // in progress
	drainedAt time.Time  // when the last one ended
}

// Rebalance plans the moves that spread instances over the nodes, and makes them unless onlyPlan is
// set.
func (b *Balancer) Rebalance(ctx context.Context, onlyPlan bool) (*pb.RebalanceResponse, error) {
	if err := b.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	if !onlyPlan {
		done, err := b.turns.Take(ctx, planTurn)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	nodes := b.candidates()
	var asking sync.WaitGroup
	for n, c := range nodes {
		asking.Go(func() {
			if c.Refusal == "" && !b.isReady(ctx, c.NodeID) {
				nodes[n].Refusal = "it is not ready"
			}
		})
	}
	asking.Wait()
	residents, skipped := b.residents()
	for _, c := range nodes {
		switch {
		case c.Refusal != "":
			skipped["node "+c.Name] = c.Refusal
		case c.Sick || c.Crowded:
			skipped["node "+c.Name] = "it is short of memory or disk space, or its host is sick"
		}
	}
	resp := &pb.RebalanceResponse{Skipped: skipped}
	for _, m := range placement.Balance(nodes, residents) {
		move := &pb.InstanceMove{InstanceId: m.Instance.GetInstanceId(), Name: m.Instance.GetSpec().GetName(),
			From: m.Instance.GetNodeName(), To: m.ToName, Reason: string(m.Gain)}
		if !onlyPlan {
			if moved, err := b.carryOut(ctx, m, "rebalance"); err != nil {
				move.ErrorCode, move.Message = string(rpc.CodeOf(err)), rpc.FromError(err).Message
			} else if !moved {
				skipped[move.GetName()] = "the cluster changed during the rebalance; run it again"
				continue
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		resp.Moves = append(resp.Moves, move)
	}
	return resp, nil
}

func (b *Balancer) candidates() (nodes []placement.Candidate) {
	b.ledger.Look(func(now ledger.Now) { nodes = b.placer.Candidates(now, nil) })
	return nodes
}

// isActive reports whether a node is reachable, and neither drained nor leaving.
func (b *Balancer) isActive(nodeID string) bool {
	n, known := b.fsm.Node(nodeID)
	return known && !view.Gone(n) && !b.nodes.IsDraining(n) && b.nodes.Orderable(nodeID)
}

// isReady reports whether a node is active and passes its readiness check. A voter then has current
// copies of the data.
func (b *Balancer) isReady(ctx context.Context, nodeID string) bool {
	if !b.isActive(nodeID) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	m, _ := b.nodes.Member(nodeID)
	resp, err := healthpb.NewHealthClient(b.peers.Conn(m.NodeID, m.RPCAddr)).Check(ctx,
		&healthpb.HealthCheckRequest{Service: pb.ControlPlaneService_ServiceDesc.ServiceName})
	return err == nil && resp.GetStatus() == healthpb.HealthCheckResponse_SERVING
}

// residents describes the live instances, and says by name why some can't move.
func (b *Balancer) residents() (all []placement.Resident, skipped map[string]string) {
	records, gauge, sockets := b.ledger.All(), b.usages.Gauge(b.ledger.Get), b.placer.board.WebSockets()
	busy, skipped := b.busy(records), map[string]string{}
	for _, i := range records {
		if !fact.Live(i.GetStatus()) {
			continue
		}
		spec := i.GetSpec()
		why := cmp.Or(harmOfMove(spec), busy(i))
		if why != "" {
			skipped[spec.GetName()] = why
		}
		connected := slices.ContainsFunc(spec.GetHttp(), func(r *pb.HTTPRoute) bool { return sockets[fact.RouteText(r)] > 0 })
		all = append(all, placement.Resident{
			Instance: i, Peak: gauge.Peak(i), Fixed: why != "", Costly: connected || fact.TraitsOf(spec).Resident,
		})
	}
	return all, skipped
}

// harmOfMove returns why instances of a spec only move if they have to, or "".
func harmOfMove(spec *pb.InstanceSpec) string {
	always := spec.GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_ALWAYS
	switch {
	case fact.RunsOnce(spec):
		return "its restart policy is never"
	case fact.KindOf(spec) == fact.Command && !spec.GetProcess() && !always:
		return "it would begin its work again; a command moves only if its restart policy is always"
	case fact.ServesHTTP(spec) && !spec.GetProcess() && fact.StopsOnPartition(spec):
		return "it must not run twice, so requests could fail during a move"
	}
	return ""
}

// busy returns a function that tells why an instance should not move at present, or "".
func (b *Balancer) busy(records []*pb.Instance) func(*pb.Instance) string {
	deploys, starts, lends, restores := b.deploying(), map[string]bool{}, map[string]bool{}, map[string]bool{}
	live := func(id string) bool { return fact.Live(b.ledger.Get(id).GetStatus()) }
	for _, i := range records {
		if !fact.Live(i.GetStatus()) {
			continue
		}
		if name := i.GetSpec().GetActsFor(); name != "" {
			lends[name] = true
		}
		if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING || slices.ContainsFunc(i.GetSpec().GetReplaces(), live) {
			starts[i.GetSpec().GetName()] = true
		}
	}
	for _, r := range b.fsm.AppRestores() {
		restores[r.GetApp()] = restores[r.GetApp()] || r.GetPhase() != pb.Restore_PHASE_ENDED
	}
	return func(i *pb.Instance) string {
		switch name, runs := i.GetSpec().GetName(), i.GetScheduledRuns(); {
		case restores[fact.AppOf(name)]:
			return "it is being restored"
		case deploys(name):
			return "it is being deployed"
		case len(b.sharers(i)) > 1:
			return "it shares its data with copies or cron jobs, which stay on one host"
		case lends[name]:
			return "a command is using its data"
		case starts[name] || i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_RUNNING:
			return "it is starting"
		case fact.HasSchedule(i.GetSpec()) && (fact.InRun(i) || time.Until(runs.GetNextAt().AsTime()) < runMargin):
			return "a scheduled run is in progress or due"
		}
		return ""
	}
}

// carryOut makes a planned move, unless the instance or its nodes have changed since. Once the move
// has begun, only the end of the leadership interrupts it.
func (b *Balancer) carryOut(ctx context.Context, m placement.Move, reason string) (moved bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, moveWithin)
	defer cancel()
	// The slow steps come first, so that the checks below still hold when the move begins.
	if fact.TraitsOf(m.Instance.GetSpec()).Guests && b.isActive(m.ToID) {
		b.compileOn(ctx, m.ToID, m.Instance)
	}
	if err := cmp.Or(b.leases.waitEnded(ctx, m.Instance.GetSpec()), ctx.Err()); err != nil {
		return false, err
	}
	done, err := b.turns.Take(ctx, moveTurn)
	if err != nil {
		return false, err
	}
	defer done()
	if self, _ := b.fsm.Node(b.nodes.SelfID); view.Gone(self) { // it is about to hand the leadership over
		return false, nil
	}
	i := b.ledger.Get(m.Instance.GetInstanceId())
	if !b.ledger.Holds(m.Instance) || b.busy(b.ledger.All())(i) != "" || !b.isActive(i.GetNodeId()) || !b.isActive(m.ToID) {
		return false, nil
	}
	moving, stop := context.WithTimeout(b.term.Ctx, moveWithin)
	defer stop()
	now, err := b.move(moving, i, reason, b.placer.only(i, m.ToID), nil)
	return now != nil, err
}

// makeWay waits for the optional move in progress; later ones see that a node is drained. Until the
// old copy has stopped, it may get requests, and the instance can't move back to its node.
func (b *Balancer) makeWay(ctx context.Context) {
	wait := drainWaits
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)/3)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if done, err := b.turns.Take(ctx, moveTurn); err == nil { // a slow move must not use up the time of all others
		done()
	}
}
