package apps

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A release can bring new values for secrets, and a rollback earlier ones. They are staged: only
// its own instances get them, until it has succeeded. So the instances that run after a failure
// have never seen them.

// secretsFor returns the values that a deploy or a rollback changes, and names them in the release.
// For a rollback, it also returns the names of the secrets that can't go back.
func (x *Index) secretsFor(
	h release.History, next *pb.Release, given []*pb.SetSecretRequest,
) (_ *pb.StagedSecrets, kept []string, err error) {
	all := x.fsm.Secrets()
	staged := &pb.StagedSecrets{App: next.GetApp(), ReleaseId: next.GetReleaseId(), Replaces: map[string]string{}}
	if next.GetRollbackTo() == 0 {
		staged.Secrets, err = changedSecrets(all, given)
	} else if next.GetScaled() == "" {
		var target *pb.Release
		if target, err = h.Target(next.GetRollbackTo()); err == nil {
			staged.Secrets, kept = h.SecretsAt(target, all)
		}
		for _, s := range staged.GetSecrets() {
			s.Version = rollout.Derive(next.GetReleaseId(), "secret "+s.GetName())
		}
	}
	if err != nil || len(staged.GetSecrets()) == 0 {
		return nil, kept, err
	}
	for _, s := range staged.GetSecrets() {
		name := s.GetName()
		s.ReleaseId, staged.Replaces[name] = next.GetReleaseId(), stateOf(all[name])
		next.Secrets = append(next.Secrets, name)
	}
	slices.Sort(next.Secrets)
	return staged, kept, nil
}

// secretsWith returns a function that finds the current value of a secret, or the one that a deploy
// brings. It returns nil for a secret that has neither.
func (x *Index) secretsWith(given []*pb.SetSecretRequest) func(name string) *pb.Secret {
	return func(name string) *pb.Secret {
		for _, s := range given {
			if s.GetName() == name {
				return &pb.Secret{Name: name, Value: s.GetValue(), Version: s.GetVersion()}
			}
		}
		return secrethistory.Current(x.fsm.Secret(name))
	}
}

// changedSecrets returns those values of a deploy that differ from the stored ones.
func changedSecrets(all map[string]*pb.Secret, given []*pb.SetSecretRequest) (changed []*pb.Secret, _ error) {
	after := maps.Clone(all)
	for _, s := range given {
		switch old, err := all[s.GetName()], validSecret(s); {
		case err != nil:
			return nil, err
		case old == nil:
			return nil, rpc.Errorf(rpc.InvalidRequest, "the secret %s doesn't exist; deploy again", s.GetName())
		case secrethistory.Guards(old, s.GetValue()) && !s.GetReplaceGuarded():
			return nil, rpc.Errorf(rpc.InvalidRequest, "the deploy would overwrite the secret %s, which was set in another way; "+
				"deploy without that value, or store it first with `wasmatrix secret set %[1]s`", s.GetName())
		case old.GetValue() != s.GetValue():
			after[s.GetName()] = &pb.Secret{Name: s.GetName(), Value: s.GetValue(), Version: s.GetVersion(), Deployed: true}
			changed = append(changed, after[s.GetName()])
		}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	return changed, secretsFit(after)
}

// putWithSecrets tries once to store a release, after its staged values, which may be nil.
func (ro *rollouts) putWithSecrets(r *pb.Release, staged *pb.StagedSecrets) error {
	if staged != nil {
		cmd, err := raftfsm.PutStagedSecrets(staged)
		if err != nil {
			return err
		}
		if err := ro.cluster.Apply(ro.term.Ctx, cmd); err != nil {
			return err
		}
	}
	return ro.put(r)
}

// stagedFor returns the values that an instance gets from a release that is going well.
func (x *Index) stagedFor(spec *pb.InstanceSpec) []*pb.Secret {
	staged := x.fsm.StagedSecrets(spec.GetApp())
	if staged == nil || staged.GetReleaseId() != spec.GetUpdateId() ||
		x.History(spec.GetApp()).Find(staged.GetReleaseId()).GetState() != pb.UpdateState_UPDATE_STATE_RUNNING {
		return nil
	}
	return x.stillDue(staged)
}

// hasStaged reports whether an instance belongs to a release in progress that brings values.
func (x *Index) hasStaged(spec *pb.InstanceSpec) bool {
	staged := x.fsm.StagedSecrets(spec.GetApp())
	return staged != nil && staged.GetReleaseId() == spec.GetUpdateId()
}

// stillDue returns the staged values whose secrets haven't changed since the release began. A value
// that somebody has set meanwhile wins.
func (x *Index) stillDue(staged *pb.StagedSecrets) []*pb.Secret {
	return slices.DeleteFunc(slices.Clone(staged.GetSecrets()), func(s *pb.Secret) bool {
		state, known := staged.GetReplaces()[s.GetName()] // leaders up to version 0.7 record none
		return known && state != stateOf(x.fsm.Secret(s.GetName()))
	})
}

// stateOf returns a text that changes when somebody sets a secret. If the value is the same, the
// secret keeps its version, but counts as set by hand.
func stateOf(s *pb.Secret) string { return fmt.Sprint(s.GetVersion(), secrethistory.ByHand(s)) }

// endSecrets stores the staged values of a release that has succeeded, and discards all others of
// its app. After a removal, nothing can return to earlier values, so they go, too. It returns false
// if the leadership ends.
func (r *releaseRollout) endSecrets(state pb.UpdateState) bool {
	app, succeeded := r.release.GetApp(), state == pb.UpdateState_UPDATE_STATE_SUCCEEDED
	for succeeded && r.release.GetRemoval() {
		err := r.secrets.erase(r.term.Ctx, app)
		if err == nil {
			break
		}
		r.log.Warn("could not delete the earlier values of an app's secrets; retrying", "err", err)
		if !retry.Pause(r.term.Ctx, time.Second) {
			return false
		}
	}
	staged := r.fsm.StagedSecrets(app)
	if staged == nil {
		return true
	}
	if succeeded && staged.GetReleaseId() == r.release.GetReleaseId() && !r.storeSecrets(staged) {
		return false
	}
	return store(r.term, r.log, raftfsm.PutStagedSecrets, &pb.StagedSecrets{App: app})
}

func (r *releaseRollout) storeSecrets(staged *pb.StagedSecrets) bool {
	done, err := r.secrets.beginChange(r.term.Ctx)
	if err != nil {
		return false
	}
	defer done()
	for _, s := range r.apps.stillDue(staged) {
		if !store(r.term, r.log, raftfsm.PutSecret, r.secrets.replaced(r.fsm.Secrets(), s)) {
			return false
		}
		view.ClusterEvent(r.term.Ctx, r.local, "secret.set", "", s.GetName(), nil)
	}
	return true
}
