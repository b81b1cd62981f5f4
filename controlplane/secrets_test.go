package controlplane

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/secrethistory"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

func TestNothingRunsWithoutItsSecretsOrWithUnreadableLogins(t *testing.T) {
	r := servesShop(t)
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "logins", Value: "otto:password"}))
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "hashed", Value: "otto:$2y$05$" + strings.Repeat("a", 53)}))
	guarded := func(secret string) *pb.InstanceSpec {
		return specOf("blog", servingHost("blog.test"), &pb.InstanceSpec{BasicAuth: secret})
	}
	for _, secret := range []string{"absent", "hashed"} {
		r.refuses(secret, deployOf(guarded(secret)))
		r.refuses(secret, startOf(guarded(secret)))
		r.refuses(secret, &pb.SetPreviewRulesRequest{App: "shop", Rules: &pb.PreviewRules{BasicAuth: secret}})
	}
	r.accepts(deployOf(guarded("logins")))
}

func TestRemovedSecretIsNeitherRemovedAgainNorBroughtBackByADeploy(t *testing.T) {
	r, deploy := servesShop(t), deployOf(specOf("shop"))
	r.accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
	deploy.Secrets = []*pb.SetSecretRequest{{Name: "shop.KEY", Value: "next", Version: onceID}}
	r.refuses("doesn't exist", deploy)
	r.raft.full.Store(true)
	r.accepts(&pb.RemoveSecretRequest{Name: "shop.KEY"})
}

func (r served) hasKey(want string, earlier int) {
	r.t.Helper()
	if s := r.fsm.Secret("shop.KEY"); s.GetValue() != want || len(s.GetEarlier()) != earlier {
		r.t.Errorf("the secret is %q with %d earlier values, want %q with %d", s.GetValue(), len(s.GetEarlier()), want, earlier)
	}
}

func setKey(value string) *pb.SetSecretRequest {
	return &pb.SetSecretRequest{Name: "shop.KEY", Value: value, Version: uuid.NewString()}
}

// The secret of the rig has no origin, like those of version 0.7.
func TestLeaderOverwritesASecretForADeployOnlyWithConsent(t *testing.T) {
	r, deploy, key := servesShop(t), deployOf(specOf("shop")), setKey("next")
	key.Deployed, deploy.Secrets = true, []*pb.SetSecretRequest{key}
	r.refuses("would overwrite the secret shop.KEY", deploy)
	r.accepts(key)
	r.hasKey("value", 0)
	key.ReplaceGuarded = true
	r.accepts(deploy)
}

func TestSettingTheSameValueByHandGuardsIt(t *testing.T) {
	r := servesShop(t)
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "shop.KEY", Value: "value", Version: onceID, Deployed: true, ReleaseId: onceID}))
	r.accepts(setKey("value"))
	if s := r.fsm.Secret("shop.KEY"); !secrethistory.ByHand(s) || s.GetVersion() != onceID {
		t.Errorf("the secret is %v", s)
	}
}

func TestSecretThatIsSetDuringAReleaseWins(t *testing.T) {
	r, deploy, key := servesShop(t), deployOf(specOf("shop")), setKey("leaked")
	key.ReplaceGuarded, deploy.Secrets = true, []*pb.SetSecretRequest{key}
	r.accepts(deploy)
	r.accepts(setKey("fresh"))
	rollout := &releaseRollout{rollouts: r.apps.rollouts, release: r.s.apps.history("shop")[0], log: r.apps.rollouts.log}
	if !rollout.endSecrets(pb.UpdateState_UPDATE_STATE_SUCCEEDED) {
		t.Fatal("the term has ended")
	}
	r.hasKey("fresh", 1)
}

func TestSecretThatIsGuardedDuringAReleaseStays(t *testing.T) {
	r, deploy := servesShop(t), deployOf(specOf("shop"))
	r.put(raftfsm.PutSecret(&pb.Secret{Name: "shop.KEY", Value: "value", Version: onceID, Deployed: true}))
	deploy.Secrets = []*pb.SetSecretRequest{setKey("stale")}
	r.accepts(deploy)
	r.accepts(setKey("value"))
	rollout := &releaseRollout{rollouts: r.apps.rollouts, release: r.s.apps.history("shop")[0], log: r.apps.rollouts.log}
	if !rollout.endSecrets(pb.UpdateState_UPDATE_STATE_SUCCEEDED) {
		t.Fatal("the term has ended")
	}
	r.hasKey("value", 0)
}

func TestEarlierValuesReachNoNodeAndExpire(t *testing.T) {
	r := servesShop(t)
	undo := &pb.SetSecretRequest{Name: "shop.KEY", Undo: true, Version: onceID}
	r.refuses("has no earlier value", undo)
	r.accepts(setKey("next"))
	r.accepts(undo)
	r.accepts(undo) // a retry
	r.hasKey("value", 2)
	sent, err := r.s.services.secrets.secretsOf(&pb.InstanceSpec{Secrets: map[string]string{"KEY": "shop.KEY"}})
	if err != nil || len(sent["shop.KEY"].GetEarlier()) > 0 {
		t.Errorf("a node gets %v, %v", sent, err)
	}
	s := r.fsm.Secret("shop.KEY")
	s.Earlier[0].ChangedAt = timestamppb.New(time.Now().Add(-history.Kept - time.Hour))
	r.put(raftfsm.PutSecret(s))
	if err := r.s.services.secrets.expire(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.hasKey("value", 1)
	r.accepts(&pb.EraseHistoryRequest{App: "blog"})
	r.hasKey("value", 1)

	withProviders(t, r.s, []string{"n3"}) // as the leader, it would send the whole record
	r.accepts(setKey("last"))
	r.hasKey("last", 0)
}
