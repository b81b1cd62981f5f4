package instances

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// orders sends orders about instances to agents, and enters their answers into the ledger.
type orders struct {
	term   *leadership.Term
	nodes  *view.Directory
	local  view.LocalAgent
	ledger *ledger.Ledger
	plans  *ledger.Term
}

// startOutcome is the result of one order to one agent.
type startOutcome struct {
	at        ledger.Position // the agent's position that includes the instances
	term      uint64          // the node's term when a majority of the voters had that position
	instances map[string]*pb.Instance
	failures  map[string]*pb.StartFailure
	err       error // the error of the whole order, if the agent did not execute it
}

// failure returns why there is no record of an instance.
func (o startOutcome) failure(id string) *rpc.Error {
	switch f := o.failures[id]; {
	case f != nil:
		return rpc.Errorf(rpc.Code(f.GetErrorCode()), "%s", f.GetMessage())
	case o.err != nil:
		return rpc.FromError(o.err)
	}
	return rpc.Errorf(rpc.Internal, "the node did not report the result")
}

// orderStart orders an agent to start instances.
func (od *orders) orderStart(ctx context.Context, nodeID string, spec *pb.InstanceSpec,
	orders []*pb.StartOrder, sources []*pb.ModuleSource) startOutcome {
	m, ok := od.nodes.Member(nodeID)
	if !ok {
		return startOutcome{err: rpc.Errorf(rpc.CommunicationFailure, "node %s is no longer a member", nodeID)}
	}
	agent := od.nodes.Agent(m)
	for _, o := range orders {
		o.InheritedRuns = fact.InheritedRuns(spec, od.ledger.Get)
	}
	resp, err := leadership.Witnessed(ctx, od.term, nodeID,
		func(ctx context.Context, fence *pb.Fence) (*pb.NodeAgentServiceStartInstanceResponse, error) {
			return agent.StartInstance(ctx, &pb.NodeAgentServiceStartInstanceRequest{
				Fence: fence, Spec: spec, Orders: orders, ModuleSources: sources,
			})
		})
	if err != nil {
		return startOutcome{err: err}
	}
	out := startOutcome{at: ledger.Position{BootID: resp.GetBootId(), Seq: resp.GetSeq()}, term: resp.GetTerm(),
		instances: map[string]*pb.Instance{}, failures: map[string]*pb.StartFailure{}}
	for _, i := range view.OwnRecords(nodeID, resp.GetInstances()) {
		out.instances[i.GetInstanceId()] = i
	}
	for _, f := range resp.GetFailures() {
		out.failures[f.GetInstanceId()] = f
	}
	return out
}

// settle records the result of a call, and wakes those who wait for it.
func (od *orders) settle(call *ledger.Call, out startOutcome) {
	reserved := call.Reserved()
	id, name := reserved.GetInstanceId(), reserved.GetNodeName()
	fail := func(code rpc.Code, message string) *pb.StartFailure {
		return &pb.StartFailure{InstanceId: id, ErrorCode: string(code), Message: message}
	}
	switch i, refusal := out.instances[id], out.failures[id]; {
	case i != nil && od.ledger.NodeAnswered(out.at, i):
		od.plans.Started(call, i, out.term)
	case i != nil:
		od.plans.Failed(call, fail(rpc.CommunicationFailure, "node "+name+" was declared lost before it answered"))
	case refusal != nil:
		od.plans.Refused(call, refusal)
	case out.err == nil:
		od.plans.Unanswered(call, fail(rpc.Internal, "node "+name+" did not report the result"), time.Now())
	default:
		e := rpc.FromError(out.err)
		if od.term.Ctx.Err() != nil { // the leadership ended during the call
			e = rpc.FromError(od.nodes.NotLeading())
		}
		failure := fail(e.Code, "node "+name+": "+e.Message)
		if outcomeUnknown(e.Code) && !neverReceived(call, out.err) || fact.StopsOnPartition(reserved.GetSpec()) {
			od.plans.Unanswered(call, failure, time.Now()) // the node may also still be stopping it
		} else {
			od.plans.Failed(call, failure)
		}
	}
}

// outcomeUnknown reports whether an order that failed with this code may still have been executed.
// Its reservation then stays until it is given up (unanswered.go), so that a retry goes to the same
// node.
func outcomeUnknown(c rpc.Code) bool {
	return c == rpc.CommunicationFailure || c == rpc.Timeout || c == rpc.Internal || c == rpc.NoLeader
}

// stopOrder describes how an agent stops instances.
type stopOrder struct {
	moved        bool          // they run elsewhere, so the agent deletes their records
	finishWithin time.Duration // how long HTTP requests may take to finish; 0 for the agent's default
}

// orderStop tells an agent to stop instances, and updates the ledger with its records. If moved is
// set, the agent deletes the records instead. If the agent doesn't know an instance, it rejects
// later orders to start it; without moved, these instances are returned.
func (od *orders) orderStop(ctx context.Context, m cluster.Member, instances []*pb.Instance,
	how stopOrder) (unknown []*pb.Instance, err error) {
	if how.moved && m.Sick() { // the agent obeys, but answers only when its journal has the stop
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, view.CallTimeout)
		defer cancel()
	}
	agent := od.nodes.Agent(m)
	known := map[string]struct{}{}
	for _, part := range rpc.Parts(instances) { // the agent returns their records
		order := &pb.NodeAgentServiceStopInstanceRequest{Moved: how.moved}
		if how.finishWithin > 0 {
			order.FinishWithin = durationpb.New(how.finishWithin)
		}
		for _, i := range part {
			order.InstanceIds = append(order.InstanceIds, i.GetInstanceId())
			order.Generations = append(order.Generations, i.GetGeneration())
		}
		resp, err := leadership.Witnessed(ctx, od.term, m.NodeID,
			func(ctx context.Context, fence *pb.Fence) (*pb.NodeAgentServiceStopInstanceResponse, error) {
				order.Fence = fence
				return agent.StopInstance(ctx, order)
			})
		if err != nil {
			return nil, err
		}
		if how.moved {
			continue
		}
		for _, i := range view.OwnRecords(m.NodeID, resp.GetInstances()) {
			known[i.GetInstanceId()] = struct{}{}
			od.ledger.Heard(i)
		}
		for _, i := range part {
			if _, ok := known[i.GetInstanceId()]; !ok {
				unknown = append(unknown, i)
			}
		}
	}
	return unknown, nil
}

// orderHold tells an agent to stop running an instance that must not run twice and is about to
// start elsewhere. The agent keeps it on hold, and resumes it if this leader says that the other
// start failed.
func (od *orders) orderHold(ctx context.Context, i *pb.Instance) error {
	m, ok := od.nodes.Member(i.GetNodeId())
	if !ok || !view.Reachable(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "node %s can't be reached", i.GetNodeName())
	}
	agent := od.nodes.Agent(m)
	_, err := agent.StopInstance(ctx, &pb.NodeAgentServiceStopInstanceRequest{
		Fence: od.term.FenceFor(m.NodeID), InstanceIds: []string{i.GetInstanceId()}, Hold: true,
	})
	return err
}
