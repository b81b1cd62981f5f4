package controlplane

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/controlplane/apps"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestDeployGetsNothingOfAnotherApp(t *testing.T) {
	r := servesShop(t)
	r.Runs(rig.SpecOf("shop", rig.ServingHost("shop.test")))
	rival := rig.SpecOf("blog", rig.ServingHost("shop.test"))
	r.Refuses("shop.test", rig.DeployOf(rival))
	r.Refuses("shop.test", &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: rival})
	r.AsUser("operator", "blog").Refuses("the secret shop.KEY", rig.DeployOf(rig.SpecOf("blog", rig.UsingSecret("shop.KEY"))))
	r.AsUser("operator").Accepts(rig.DeployOf(rig.SpecOf("blog", rig.UsingSecret("shop.KEY"))))
}

func TestModuleOfAnAppIsNotRemoved(t *testing.T) {
	r := servesShop(t)
	r.Refuses("shop", &pb.RemoveModuleRequest{Ref: rig.SpecOf("shop").GetModuleHash()})
	if rig.HasKey(&r.Others.Called, "DropModule") {
		t.Error("the nodes were told to delete it")
	}
}

func TestChangesOfAnAppExcludeEachOther(t *testing.T) {
	r, next := servesShop(t), rig.ReleaseOf(rig.SpecOf("shop"))
	update := &pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: rig.OnceID, Name: "shop.web", Count: 2}}
	next.Number, next.Cause = 2, release.Pause
	r.Put(raftfsm.PutRelease(next))
	r.Refuses(apps.PausedAdvice(next), rig.DeployOf(rig.SpecOf("shop")))
	r.Refuses(apps.PausedAdvice(next), &pb.StartExecRequest{App: "shop", ExecId: rig.OnceID})
	r.Refuses(apps.PausedAdvice(next), &pb.StartReleaseRequest{App: "shop", ReleaseId: rig.OnceID, Restart: new(string)})
	r.Refuses("may be mixed", &pb.StartReleaseRequest{App: "shop", ReleaseId: rig.OnceID, Resume: "an earlier pause"})

	next.Cause, next.Removal, next.State = 0, true, pb.UpdateState_UPDATE_STATE_RUNNING
	next.Changes = []*pb.Change{{Component: "web"}}
	r.Put(raftfsm.PutRelease(next))
	r.Refuses("can't be undone", &pb.CancelReleaseRequest{App: "shop", ReleaseId: next.GetReleaseId()})
	r.Refuses("is removing shop", update)
	r.Put(raftfsm.PutUpdate(&pb.Update{Name: "shop.web", State: pb.UpdateState_UPDATE_STATE_RUNNING}))
	r.Refuses("by somebody else", update)

	r.recovery.Forget("n1")
	r.Began = time.Now()
	r.Refuses("still asking the nodes", rig.DeployOf(rig.SpecOf("blog")))
}

func TestStartsUpdatesAndGrantsKeepAPreviewWithinItsLimits(t *testing.T) {
	r := servesShop(t)
	rig.WithProviders(t, r.s.View, nil, rig.Provider("http", "http", ""))
	id := r.Runs(rig.SpecOf("shop-1", rig.PreviewOfShop))
	r.Refuses("would be part of a preview",
		&pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: rig.SpecOf("shop-1")})
	r.Refuses("can't have the secret", &pb.UpdateInstancesRequest{Update: &pb.Update{
		UpdateId: id, Name: "shop-1.web", Spec: rig.UsingSecret("shop.KEY"),
		Fields: &fieldmaskpb.FieldMask{Paths: []string{"secrets"}},
	}})
	r.Refuses("can't have the permission",
		&pb.AssignCapabilityRequest{Ref: id, Grants: []*pb.Grant{rig.Grant("http", "http:app:shop")}})
	r.Accepts(&pb.AssignCapabilityRequest{Ref: id, Grants: []*pb.Grant{rig.Grant("http", "http:app:shop-1")}})
}

func TestOnlyThePresentAttemptOfARestorePassesTheFence(t *testing.T) {
	r, restore := servesShop(t), &pb.Restore{App: "shop", RestoreId: "b", Attempt: 2, Phase: pb.Restore_PHASE_CHANGING}
	rig.WriteRestore(t, r.s.View, restore)
	present := restorer.FenceOf(restore)
	for _, f := range []*pb.RestoreFence{
		present, {}, {App: "shop", RestoreId: "b", Term: 1}, {App: "shop", RestoreId: "a", Term: 2},
	} {
		if err := r.s.CheckRestoreFence(t.Context(), f); (err == nil) != (f == present) {
			t.Errorf("%v: %v", f, err)
		}
	}
	r.Raft.Deposed.Store(true)
	if err := r.s.CheckRestoreFence(t.Context(), present); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a deposed leader returns %v", err)
	}
}

func TestNothingRunsWithoutItsSecretsOrWithUnreadableLogins(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "logins", Value: "otto:password"}))
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "hashed", Value: "otto:$2y$05$" + strings.Repeat("a", 53)}))
	guarded := func(secret string) *pb.InstanceSpec {
		return rig.SpecOf("blog", rig.ServingHost("blog.test"), &pb.InstanceSpec{BasicAuth: secret})
	}
	for _, secret := range []string{"absent", "hashed"} {
		r.Refuses(secret, rig.DeployOf(guarded(secret)))
		r.Refuses(secret, startOf(guarded(secret)))
		r.Refuses(secret, &pb.SetPreviewRulesRequest{App: "shop", Rules: &pb.PreviewRules{BasicAuth: secret}})
	}
	r.Accepts(rig.DeployOf(guarded("logins")))
}
