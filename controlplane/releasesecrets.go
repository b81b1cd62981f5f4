package controlplane

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A release can bring new values for secrets. They are staged: only its own instances get them,
// until it has succeeded. So the instances that run after a failure have never seen them.

// stageSecrets stores the values that a release changes. It must come before the release itself.
func (a *appService) stageSecrets(ctx context.Context, req *pb.StartReleaseRequest) error {
	all, staged := a.server.fsm.Secrets(), &pb.StagedSecrets{App: req.GetApp(), ReleaseId: req.GetReleaseId()}
	for _, s := range req.GetSecrets() {
		switch old, err := all[s.GetName()], validSecret(s); {
		case err != nil:
			return err
		case old == nil:
			return rpc.Errorf(rpc.InvalidRequest, "the secret %s doesn't exist; deploy again", s.GetName())
		case old.GetValue() != s.GetValue():
			all[s.GetName()] = &pb.Secret{Name: s.GetName(), Value: s.GetValue(), Version: s.GetVersion(), ChangedAt: timestamppb.Now()}
			staged.Secrets = append(staged.Secrets, all[s.GetName()])
		}
	}
	if len(staged.GetSecrets()) == 0 {
		return nil
	}
	if err := secretsFit(all); err != nil {
		return err
	}
	cmd, err := raftfsm.PutStagedSecrets(staged)
	if err != nil {
		return err
	}
	return a.server.cluster.Apply(ctx, cmd)
}

// stagedFor returns the values that an instance gets from a release that is going well.
func (x *appIndex) stagedFor(spec *pb.InstanceSpec) []*pb.Secret {
	staged := x.fsm.StagedSecrets(spec.GetApp())
	if staged == nil || staged.GetReleaseId() != spec.GetUpdateId() ||
		x.history(spec.GetApp()).Find(staged.GetReleaseId()).GetState() != pb.UpdateState_UPDATE_STATE_RUNNING {
		return nil
	}
	return staged.GetSecrets()
}

// endSecrets stores the staged values of a release that has succeeded, and discards all others of
// its app. It returns false if the leadership ends.
func (r *releaseRollout) endSecrets(state pb.UpdateState) bool {
	staged := r.fsm.StagedSecrets(r.release.GetApp())
	if staged == nil {
		return true
	}
	if state == pb.UpdateState_UPDATE_STATE_SUCCEEDED && staged.GetReleaseId() == r.release.GetReleaseId() {
		for _, s := range staged.GetSecrets() {
			if !store(r.term, r.log, raftfsm.PutSecret, s) {
				return false
			}
			clusterEvent(r.term.ctx, r.local, "secret.set", "", s.GetName(), nil)
		}
	}
	return store(r.term, r.log, raftfsm.PutStagedSecrets, &pb.StagedSecrets{App: staged.GetApp()})
}
