package instances

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/claims"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// claimTimeout limits how long a voter may take to store a claim.
const claimTimeout = 3 * time.Second

// scheduleService decides who may start a scheduled run that must not take place twice. Schedules
// fire in agent/schedule.go, and package claims explains the guarantee.
type scheduleService struct {
	pb.UnimplementedScheduleServiceServer

	view    *view.View
	leading func() (*Parts, error)
	book    *claims.Book
}

// NewScheduleService returns the gRPC service, which keeps its claims in the file at path, if any.
// leading returns the parts of the current term, or an error unless this node leads.
func NewScheduleService(v *view.View, path string, leading func() (*Parts, error)) pb.ScheduleServiceServer {
	book := claims.New(path)
	if err := book.Read(); err != nil {
		v.Log.Warn("can't read which scheduled runs have started; relying on the other voters", "err", err)
	}
	return &scheduleService{view: v, leading: leading, book: book}
}

// ClaimRun implements the RPC of that name.
func (c *scheduleService) ClaimRun(ctx context.Context, req *pb.ClaimRunRequest) (*pb.ClaimRunResponse, error) {
	v := c.view
	if _, err := c.leading(); err != nil {
		return nil, err
	}
	i := v.Ledger.Get(req.GetInstanceId())
	if !fact.Live(i.GetStatus()) || fact.ScheduleID(i) != req.GetClaim().GetScheduleId() {
		return nil, rpc.Errorf(rpc.InstanceNotFound, "no live instance %q has this schedule", req.GetInstanceId())
	}
	if err := rpc.OnlyNode(ctx, i.GetNodeId()); err != nil {
		return nil, err
	}
	if IsHeld(v.FSM, i.GetSpec()) {
		return &pb.ClaimRunResponse{Earlier: req.GetClaim(), Held: true}, nil
	}
	if old := v.Ledger.ReplacedBy(i, false, time.Now()); len(old) > 0 { // their runs would overlap
		return nil, rpc.Errorf(rpc.CommunicationFailure,
			"%s, which this one replaces, has not ended yet; try again", view.Describe(old))
	}
	// This voter comes first, so that two claims at the same time don't get half of the votes each.
	own, err := c.KeepClaim(ctx, &pb.KeepClaimRequest{Claim: req.GetClaim()})
	if err != nil || own.GetEarlier() != nil {
		return &pb.ClaimRunResponse{Earlier: own.GetEarlier()}, err
	}
	return c.askOthers(ctx, req.GetClaim())
}

// askOthers passes a claim to the other voters. It waits for all that it can reach, since a voter
// that has just joined knows no earlier claims.
func (c *scheduleService) askOthers(ctx context.Context, claim *pb.Claim) (*pb.ClaimRunResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	voters := c.view.Cluster.Voters()
	earlier, errs := make([]*pb.Claim, len(voters)), make([]error, len(voters))
	var work sync.WaitGroup
	for n, id := range voters {
		if id != c.view.SelfID {
			work.Go(func() { earlier[n], errs[n] = c.ask(ctx, id, claim) })
		}
	}
	work.Wait()
	if first := cmp.Or(earlier...); first != nil {
		return &pb.ClaimRunResponse{Earlier: first}, nil
	}
	kept := 0
	for _, err := range errs {
		if err == nil {
			kept++
		}
	}
	if 2*kept <= len(voters) {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "only %d of %d voters know about the run; try again: %w",
			kept, len(voters), errors.Join(errs...))
	}
	return &pb.ClaimRunResponse{}, nil
}

func (c *scheduleService) ask(ctx context.Context, voterID string, claim *pb.Claim) (earlier *pb.Claim, err error) {
	m, _ := c.view.LastKnown(voterID)
	if !view.Reachable(m) {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "node %s can't be reached", m.Name)
	}
	conn := c.view.Peers.Conn(m.NodeID, m.RPCAddr)
	resp, err := pb.NewScheduleServiceClient(conn).KeepClaim(ctx, &pb.KeepClaimRequest{Claim: claim})
	return resp.GetEarlier(), err
}

// KeepClaim implements the RPC of that name.
func (c *scheduleService) KeepClaim(ctx context.Context, req *pb.KeepClaimRequest) (*pb.KeepClaimResponse, error) {
	claim := req.GetClaim()
	if !fact.ValidID(claim.GetScheduleId()) || !fact.ValidID(claim.GetHolder()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the schedule and the holder of a claim must be UUIDs in lower case")
	}
	earlier, err := c.book.Keep(ctx, claim)
	if err != nil {
		return nil, rpc.Errorf(rpc.ResourceExhausted, "node %s can't store a claim: %w", c.view.SelfName, err)
	}
	return &pb.KeepClaimResponse{Earlier: earlier}, nil
}

// IsHeld reports whether the runs of a spec are skipped until somebody releases them. Those that
// may happen twice need no claim, and are never held.
func IsHeld(fsm *raftfsm.FSM, spec *pb.InstanceSpec) bool {
	return fact.HasSchedule(spec) && fact.StopsOnPartition(spec) && fsm.Setting(raftfsm.SettingHeld(spec.GetApp())) != ""
}

// ReleaseSchedules implements the RPC of that name.
func (c *scheduleService) ReleaseSchedules(
	ctx context.Context, req *pb.ReleaseSchedulesRequest,
) (*pb.ReleaseSchedulesResponse, error) {
	v, mark := c.view, raftfsm.SettingHeld(req.GetApp())
	if _, err := c.leading(); err != nil {
		return nil, err
	}
	if v.FSM.Setting(mark) == "" {
		return &pb.ReleaseSchedulesResponse{}, nil
	}
	if err := view.PutSetting(ctx, v.Cluster, mark, ""); err != nil {
		return nil, err
	}
	return &pb.ReleaseSchedulesResponse{Released: true}, nil
}
