package renewal

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// quietFor is how long no secret must have changed before a value is taken back. An import stores
	// one value after the other, and a guest may work only with all of them.
	quietFor = 2 * time.Second
	// TakeBackWithin is how long after a change a value can be taken back. Commands wait at least as
	// long by default, since nobody would notice if a value that has leaked returned later. It lets a
	// process stop and start again.
	TakeBackWithin = 7 * time.Minute
)

// View holds the secrets of a cluster, and the instances that use any.
type View struct {
	secrets map[string]*pb.Secret
	users   []*pb.Instance
	failed  map[string]*pb.Instance // by name: an instance that doesn't work with the current values
	// refused has the secrets whose new values have failed, as they were before, by name.
	refused map[string]*pb.Secret
	now     time.Time
}

// NewView returns the view of secrets by name, and of all records. Only a proven record can make a
// secret return to its earlier value.
func NewView(secrets map[string]*pb.Secret, records []*pb.Instance, proven func(*pb.Instance) bool, now time.Time) *View {
	v := &View{secrets: secrets, failed: map[string]*pb.Instance{}, refused: map[string]*pb.Secret{}, now: now}
	for _, i := range records {
		if !fact.Live(i.GetStatus()) || len(fact.SecretsOf(i.GetSpec())) == 0 {
			continue
		}
		v.users = append(v.users, i)
		if state := i.GetSecretState(); state.GetError() != "" && v.areCurrent(i, state.GetFailedVersions()) {
			v.failed[i.GetSpec().GetName()] = i
			if proven(i) {
				v.refuse(i)
			}
		}
	}
	return v
}

// refuse notes which secrets return to the versions with which a guest works. A value of a deploy
// stays, because its release has succeeded. The names come from the spec, which the proof covers.
func (v *View) refuse(i *pb.Instance) {
	for _, name := range fact.SecretsOf(i.GetSpec()) {
		s := v.secrets[name]
		then := secrethistory.TakeBack(s, i.GetSecretState().GetVersions()[name])
		if then != nil && secrethistory.ByHand(s) && v.now.Sub(s.GetChangedAt().AsTime()) < TakeBackWithin {
			v.refused[name] = then
		}
	}
}

// TakenBack returns the records to store now, by name, so that no instance starts with a value that
// has failed.
func (v *View) TakenBack() map[string]*pb.Secret {
	for _, s := range v.secrets {
		if v.now.Sub(s.GetChangedAt().AsTime()).Abs() < quietFor {
			return nil
		}
	}
	return v.refused
}

// Next returns the instances whose turn it is, by name. It leaves out nodes that can't be reached.
func (v *View) Next(reachable func(nodeID string) bool) map[string]*pb.Instance {
	next := map[string]*pb.Instance{}
	for _, i := range v.users {
		if i.GetSecretState() == nil || !v.pending(i) || !reachable(i.GetNodeId()) {
			continue
		}
		name := i.GetSpec().GetName()
		if next[name] == nil || i.GetInstanceId() < next[name].GetInstanceId() {
			next[name] = i
		}
	}
	return next
}

// Unfinished reports whether any instance or secret is going to get other values.
func (v *View) Unfinished() bool {
	return len(v.refused) > 0 || slices.ContainsFunc(v.users, v.pending)
}

// Statuses describes all secrets to users, by name.
func (v *View) Statuses() map[string]*pb.SecretStatus {
	all := map[string]*pb.SecretStatus{}
	for name, s := range v.secrets {
		all[name] = &pb.SecretStatus{Name: name, ChangedAt: s.GetChangedAt()}
	}
	for _, i := range v.users {
		for _, name := range fact.SecretsOf(i.GetSpec()) {
			if status := all[name]; status != nil {
				v.count(status, i)
			}
		}
	}
	for _, status := range all {
		slices.Sort(status.GetUsedBy())
		status.UsedBy = slices.Compact(status.GetUsedBy())
	}
	return all
}

func (v *View) count(status *pb.SecretStatus, i *pb.Instance) {
	status.Instances++
	status.UsedBy = append(status.UsedBy, i.GetSpec().GetName())
	name, state := status.GetName(), i.GetSecretState()
	if i.GetNodeId() == "" { // it gets the stored value on its next node
		return
	}
	if version := state.GetVersions()[name]; version == v.secrets[name].GetVersion() {
		if state.GetError() != "" && state.GetFailedVersions()[name] != version {
			status.Error = "the new value was taken back, because a guest failed with it: " + state.GetError()
			status.FailedInstanceId = i.GetInstanceId()
		}
		return
	}
	status.Outdated++
	if v.pending(i) || v.refused[name] != nil {
		status.Pending++
	}
	if failed := v.failed[i.GetSpec().GetName()]; failed != nil {
		status.Error = "the new value is stored, but a guest failed with it: " + failed.GetSecretState().GetError()
		status.FailedInstanceId = failed.GetInstanceId()
	}
}

// pending reports whether an instance is going to get other values. A guest that may run only once
// isn't, and neither are those whose sibling has failed with them.
func (v *View) pending(i *pb.Instance) bool {
	once := i.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER
	return !once && v.failed[i.GetSpec().GetName()] == nil && v.hasNews(i)
}

// hasNews reports whether an instance neither has the current values, nor has tried them.
func (v *View) hasNews(i *pb.Instance) bool {
	return !v.areCurrent(i, i.GetSecretState().GetVersions()) && !v.areCurrent(i, fact.TriedSecrets(i.GetSecretState()))
}

// areCurrent reports whether the secrets of an instance are stored with these versions.
func (v *View) areCurrent(i *pb.Instance, versions map[string]string) bool {
	return !slices.ContainsFunc(fact.SecretsOf(i.GetSpec()), func(name string) bool {
		return v.secrets[name] != nil && v.secrets[name].GetVersion() != versions[name]
	})
}
