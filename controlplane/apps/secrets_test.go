package apps

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func (r served) hasKey(want string, earlier int) {
	r.T.Helper()
	if s := r.FSM.Secret("shop.KEY"); s.GetValue() != want || len(s.GetEarlier()) != earlier {
		r.T.Errorf("the secret is %q with %d earlier values, want %q with %d", s.GetValue(), len(s.GetEarlier()), want, earlier)
	}
}

func setKey(value string) *pb.SetSecretRequest {
	return &pb.SetSecretRequest{Name: "shop.KEY", Value: value, Version: uuid.NewString()}
}

func TestRemovedSecretIsNeitherRemovedAgainNorBroughtBackByADeploy(t *testing.T) {
	r, deploy := servesShop(t), rig.DeployOf(rig.SpecOf("shop"))
	r.Accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
	deploy.Secrets = []*pb.SetSecretRequest{{Name: "shop.KEY", Value: "next", Version: rig.OnceID}}
	r.Refuses("doesn't exist", deploy)
	r.Raft.Full.Store(true)
	r.Accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
}

// The secret of the rig has no origin, like those of version 0.7.
func TestLeaderOverwritesASecretForADeployOnlyWithConsent(t *testing.T) {
	r, deploy, key := servesShop(t), rig.DeployOf(rig.SpecOf("shop")), setKey("next")
	key.Deployed, deploy.Secrets = true, []*pb.SetSecretRequest{key}
	r.Refuses("would overwrite the secret shop.KEY", deploy)
	r.Accepts(key)
	r.hasKey("value", 0)
	key.ReplaceGuarded = true
	r.Accepts(deploy)
}

func TestSettingTheSameValueByHandGuardsIt(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutSecret(&pb.Secret{
		Name: "shop.KEY", Value: "value", Version: rig.OnceID, Deployed: true, ReleaseId: rig.OnceID,
	}))
	r.Accepts(setKey("value"))
	if s := r.FSM.Secret("shop.KEY"); !secrethistory.ByHand(s) || s.GetVersion() != rig.OnceID {
		t.Errorf("the secret is %v", s)
	}
}

func TestSecretThatIsSetDuringAReleaseWins(t *testing.T) {
	r, deploy, key := servesShop(t), rig.DeployOf(rig.SpecOf("shop")), setKey("leaked")
	key.ReplaceGuarded, deploy.Secrets = true, []*pb.SetSecretRequest{key}
	r.Accepts(deploy)
	r.Accepts(setKey("fresh"))
	rollout := &releaseRollout{rollouts: r.apps.rollouts, release: r.s.apps.History("shop")[0], log: r.apps.rollouts.log}
	if !rollout.endSecrets(pb.UpdateState_UPDATE_STATE_SUCCEEDED) {
		t.Fatal("the term has ended")
	}
	r.hasKey("fresh", 1)
}

func TestSecretThatIsGuardedDuringAReleaseStays(t *testing.T) {
	r, deploy := servesShop(t), rig.DeployOf(rig.SpecOf("shop"))
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "shop.KEY", Value: "value", Version: rig.OnceID, Deployed: true}))
	deploy.Secrets = []*pb.SetSecretRequest{setKey("stale")}
	r.Accepts(deploy)
	r.Accepts(setKey("value"))
	rollout := &releaseRollout{rollouts: r.apps.rollouts, release: r.s.apps.History("shop")[0], log: r.apps.rollouts.log}
	if !rollout.endSecrets(pb.UpdateState_UPDATE_STATE_SUCCEEDED) {
		t.Fatal("the term has ended")
	}
	r.hasKey("value", 0)
}

func TestEarlierValuesReachNoNodeAndExpire(t *testing.T) {
	r := servesShop(t)
	undo := &pb.SetSecretRequest{Name: "shop.KEY", Undo: true, Version: rig.OnceID}
	r.Refuses("has no earlier value", undo)
	r.Accepts(setKey("next"))
	r.Accepts(undo)
	r.Accepts(undo) // a retry
	r.hasKey("value", 2)
	sent, err := r.s.services.secrets.secretsOf(&pb.InstanceSpec{Secrets: map[string]string{"KEY": "shop.KEY"}})
	if err != nil || len(sent["shop.KEY"].GetEarlier()) > 0 {
		t.Errorf("a node gets %v, %v", sent, err)
	}
	s := r.FSM.Secret("shop.KEY")
	s.Earlier[0].ChangedAt = timestamppb.New(time.Now().Add(-history.Kept - time.Hour))
	r.Put(raftfsm.PutSecret(s))
	if err := r.s.services.secrets.expire(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.hasKey("value", 1)
	r.Accepts(&pb.EraseHistoryRequest{App: "blog"})
	r.hasKey("value", 1)

	rig.WithProviders(t, r.s.View, []string{"n3"}) // as the leader, it would send the whole record
	r.Accepts(setKey("last"))
	r.hasKey("last", 0)
}
