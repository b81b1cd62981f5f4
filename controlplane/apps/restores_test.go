package apps

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestDeployIsRefusedIfARestoreHasUndoneItsMigrations(t *testing.T) {
	s, _ := leads(t)
	at := func(second int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: second} }
	rig.WriteRestore(t, s.View, &pb.Restore{
		App: "shop", Phase: pb.Restore_PHASE_ENDED, Outcome: pb.Restore_OUTCOME_RESTORED, At: at(10), UndoAt: at(20),
	})
	for began, refused := range map[*timestamppb.Timestamp]bool{nil: false, at(5): false, at(10): true, at(25): false} {
		if err := s.services.checkMigrationsKept(&pb.StartReleaseRequest{App: "shop",
			MigratedAfter: began}); (err != nil) != refused {
			t.Errorf("migrations after %v: %v", began, err)
		}
	}
}

func TestRestoreKeepsTheModulesOfItsRelease(t *testing.T) {
	s, _ := leads(t)
	for n := 1; n <= release.KeptModules+1; n++ {
		cmd, err := raftfsm.PutRelease(&pb.Release{
			App: "shop", Number: uint32(n), State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
			Components: []*pb.Component{{Spec: &pb.InstanceSpec{ModuleHash: strconv.Itoa(n)}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		rig.Write(t, s.FSM, cmd)
	}
	keptFor := map[pb.Restore_Phase]string{pb.Restore_PHASE_CHANGING: "release 1 of shop", pb.Restore_PHASE_ENDED: ""}
	for phase, want := range keptFor {
		rig.WriteRestore(t, s.View, &pb.Restore{App: "shop", Release: 1, Phase: phase})
		if got := s.apps.Stored()["1"]; got != want {
			t.Errorf("%v: the module is kept for %q, want %q", phase, got, want)
		}
	}
}

func TestOnlyAnAdminRestoresFromAnUpload(t *testing.T) {
	r, req := servesShop(t), &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "shop", To: "5m", Upload: true}
	r.AsUser("operator").Refuses("only an admin", req)
	r.AsUser("admin").Accepts(req)
}

func TestRestoreTouchesNoOtherData(t *testing.T) {
	r := servesShop(t)
	r.Others.Databases.Store("shared", "blog")
	token := r.AsUser("operator", "blog")
	token.Refuses("the database shared", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", To: "5m"})
	token.Refuses(`the app "shop"`, &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", To: "before release 1 of shop"})
	r.Refuses("exists, or has data", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", Source: "shop"})
	r.Refuses("exists, or has data", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "shop", Source: "blog"})
	r.Refuses("in the year 1", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", At: timestamppb.New(time.Time{})})
	r.Accepts(&pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", To: "5m", AllowEmpty: true})
}

func TestNothingElseChangesAnAppDuringItsRestore(t *testing.T) {
	r, deploy := servesShop(t), rig.DeployOf(rig.SpecOf("blog"))
	for reason, stuck := range map[string]string{"is restoring blog": "", "is stuck": "the disk is full"} {
		rig.WriteRestore(t, r.s.View, &pb.Restore{App: "blog", Phase: pb.Restore_PHASE_CHANGING, Stuck: stuck})
		r.Refuses(reason, deploy)
		r.Refuses(reason, &pb.PlanReleaseRequest{App: "blog", Components: deploy.GetComponents()})
		r.Refuses(reason, &pb.EraseHistoryRequest{App: "blog"})
		r.Refuses(reason, &pb.StartExecRequest{App: "blog", ExecId: rig.OnceID})
		r.Refuses(reason,
			&pb.RestoreAppRequest{App: "blog", ReleaseId: rig.OnceID, Releases: []*pb.Release{rig.ReleaseOf(rig.SpecOf("blog"))}})
	}
	rig.WriteRestore(t, r.s.View, &pb.Restore{
		App: "blog", Phase: pb.Restore_PHASE_ENDED, Outcome: pb.Restore_OUTCOME_RESTORED, UndoAt: timestamppb.Now(),
	})
	r.Refuses("before the migrations", deploy)
	deploy.MigratedAfter = timestamppb.Now()
	r.Accepts(deploy)
}

func TestStepOfARestoreDoesNotOverwriteItsCancellation(t *testing.T) {
	r, old := servesShop(t), &pb.Restore{App: "shop", RestoreId: rig.OnceID, Phase: pb.Restore_PHASE_CHANGING}
	rig.WriteRestore(t, r.s.View, old)
	r.Accepts(&pb.CancelRestoreRequest{App: "shop", RestoreId: rig.OnceID})
	if err := r.apps.restores.Swap(old, old); !errors.Is(err, restorer.ErrChanged) || r.FSM.AppRestores()[0].GetFailure() == nil {
		t.Errorf("the restore is %v: %v", r.FSM.AppRestores(), err)
	}
}

func TestOnlyOldResultsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		for app, age := range map[string]time.Duration{"old": keepUpdates + time.Second, "recent": keepUpdates} {
			ended := timestamppb.New(time.Now().Add(-age))
			rig.WriteRestore(t, r.s.View, &pb.Restore{App: app, Phase: pb.Restore_PHASE_ENDED, EndedAt: ended})
			r.Put(raftfsm.PutUpdate(&pb.Update{Name: app, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, EndedAt: ended}))
		}
		go r.apps.restores.run()
		r.apps.rollouts.InProgress()
		synctest.Wait()
		if restores, updates := r.FSM.AppRestores(), r.FSM.Updates(); len(restores) != 1 || len(updates) != 1 ||
			restores[0].GetApp() != "recent" || updates[0].GetName() != "recent" {
			t.Errorf("the metadata has %v and %v", restores, updates)
		}
	})
}

func TestErasureReplacesOnlyThatOfTheSameApp(t *testing.T) {
	r := servesShop(t)
	for _, app := range []string{"shop", "blog", "shop"} {
		r.Accepts(&pb.EraseHistoryRequest{App: app})
	}
	if all := r.FSM.Erasures().GetAll(); len(all) != 2 {
		t.Errorf("the erasures are %v", all)
	}
}

func TestErasureIncludesTheAppsPreviewsWhileTheyHadTheirNames(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutRemovedPreview(&pb.Preview{App: "shop-old", Of: "shop", RemovedAt: &timestamppb.Timestamp{Seconds: 1}}))
	for app, of := range map[string]string{"shop-1": "shop", "shop-2": "shop", "blog-1": "blog"} {
		if err := r.s.services.rememberPreview(r.apps, &pb.Preview{App: app, Of: of}); err != nil {
			t.Fatal(err)
		}
	}
	r.Accepts(&pb.EraseHistoryRequest{App: "shop"})
	e := r.FSM.Erasures().GetAll()[0]
	if now, until := e.GetUntil().AsTime(), e.GetPreviews(); len(until) != 2 || !until["shop-1"].AsTime().Equal(now) ||
		until["shop-2"] == nil || !until["shop-2"].AsTime().Before(now) {
		t.Errorf("the erasure is %v", e)
	}
}

func TestAppIsNotRestoredToAMomentWithMixedData(t *testing.T) {
	r, first, pause := servesShop(t), rig.ReleaseOf(rig.SpecOf("shop")), rig.ReleaseOf(rig.SpecOf("shop"))
	at := func(second int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: second} }
	to := func(second int64) *pb.StartRestoreRequest {
		return &pb.StartRestoreRequest{App: "shop", RestoreId: rig.OnceID, At: at(second), WithRelease: true, AllowEmpty: true}
	}
	first.Steps, first.StartedAt, first.EndedAt = []*pb.Step{{Component: "migrate"}}, at(10), at(20)
	pause.Number, pause.Cause, pause.PausedAt = 2, release.Pause, at(30)
	r.Put(raftfsm.PutRelease(first))
	r.Put(raftfsm.PutRelease(pause))
	r.Refuses("may not have ended by then", to(15))
	r.Refuses("was being restored", to(35))
	r.Accepts(to(25))
}

// The data of an app is all that is named after it.
func TestOnlyTheDataOfAWholeAppIsRestoredOrErased(t *testing.T) {
	r := servesShop(t)
	r.Refuses("shop.web", &pb.EraseHistoryRequest{App: "shop.web"})
	r.Refuses("shop.web", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "shop.web", Source: "blog", AllowEmpty: true})
	r.Refuses("shop.web", &pb.StartRestoreRequest{RestoreId: rig.OnceID, App: "blog", Source: "shop.web", AllowEmpty: true})
}

func TestSnapshotOfAnAppBringsBackOnlyThatApp(t *testing.T) {
	r, saved := servesShop(t), rig.ReleaseOf(rig.SpecOf("blog"))
	from := func(releases ...*pb.Release) *pb.RestoreAppRequest {
		return &pb.RestoreAppRequest{App: "blog", ReleaseId: rig.OnceID, Releases: releases}
	}
	saved.Number = 2
	removal := &pb.Release{
		App: "blog", ReleaseId: rig.OnceID, Number: 3, Removal: true, State: pb.UpdateState_UPDATE_STATE_RUNNING,
	}
	r.Refuses("release 1 is invalid", from(saved, rig.ReleaseOf(rig.SpecOf("shop"))))
	r.Refuses("was not running", from(removal, saved))
	r.Accepts(from(saved))
}

func TestDeposedLeaderStopsNoAppForARestore(t *testing.T) {
	r := servesShop(t)
	r.ShortTerm()()
	for range 30 { // the token for updates is free too, and select chooses at random
		if r.apps.restores.Release(&pb.Release{App: "shop", Cause: release.Pause}, 0) == nil ||
			r.s.apps.History("shop").Paused() {
			t.Fatal("the app is stopped")
		}
	}
}
