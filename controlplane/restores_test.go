package controlplane

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func writeRestore(t *testing.T, s *Server, r *pb.Restore) {
	t.Helper()
	cmd, err := raftfsm.PutAppRestore(r)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s.fsm, cmd)
}

func TestDeployIsRefusedIfARestoreHasUndoneItsMigrations(t *testing.T) {
	s, _, _ := leads(t)
	at := func(second int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: second} }
	writeRestore(t, s, &pb.Restore{
		App: "shop", Phase: pb.Restore_PHASE_ENDED, Outcome: pb.Restore_OUTCOME_RESTORED, At: at(10), UndoAt: at(20),
	})
	for began, refused := range map[*timestamppb.Timestamp]bool{nil: false, at(5): false, at(10): true, at(25): false} {
		if err := s.services.checkMigrationsKept(&pb.StartReleaseRequest{App: "shop", MigratedAfter: began}); (err != nil) != refused {
			t.Errorf("migrations after %v: %v", began, err)
		}
	}
}

func TestRestoreKeepsTheModulesOfItsRelease(t *testing.T) {
	s, _, _ := leads(t)
	for n := 1; n <= release.KeptModules+1; n++ {
		cmd, err := raftfsm.PutRelease(&pb.Release{
			App: "shop", Number: uint32(n), State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
			Components: []*pb.Component{{Spec: &pb.InstanceSpec{ModuleHash: strconv.Itoa(n)}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		write(t, s.fsm, cmd)
	}
	keptFor := map[pb.Restore_Phase]string{pb.Restore_PHASE_CHANGING: "release 1 of shop", pb.Restore_PHASE_ENDED: ""}
	for phase, want := range keptFor {
		writeRestore(t, s, &pb.Restore{App: "shop", Release: 1, Phase: phase})
		if got := s.apps.stored()["1"]; got != want {
			t.Errorf("%v: the module is kept for %q, want %q", phase, got, want)
		}
	}
}

func TestOnlyThePresentAttemptOfARestorePassesTheFence(t *testing.T) {
	r, restore := servesShop(t), &pb.Restore{App: "shop", RestoreId: "b", Attempt: 2, Phase: pb.Restore_PHASE_CHANGING}
	writeRestore(t, r.s, restore)
	present := restorer.FenceOf(restore)
	for _, f := range []*pb.RestoreFence{
		present, {}, {App: "shop", RestoreId: "b", Term: 1}, {App: "shop", RestoreId: "a", Term: 2},
	} {
		if err := r.s.CheckRestoreFence(t.Context(), f); (err == nil) != (f == present) {
			t.Errorf("%v: %v", f, err)
		}
	}
	r.raft.deposed.Store(true)
	if err := r.s.CheckRestoreFence(t.Context(), present); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a deposed leader returns %v", err)
	}
}

func TestOnlyAnAdminRestoresFromAnUpload(t *testing.T) {
	r, req := servesShop(t), &pb.StartRestoreRequest{RestoreId: onceID, App: "shop", To: "5m", Upload: true}
	r.asUser("operator").refuses("only an admin", req)
	r.asUser("admin").accepts(req)
}

func TestRestoreTouchesNoOtherData(t *testing.T) {
	r := servesShop(t)
	r.others.databases.Store("shared", "blog")
	token := r.asUser("operator", "blog")
	token.refuses("the database shared", &pb.StartRestoreRequest{RestoreId: onceID, App: "blog", To: "5m"})
	token.refuses(`the app "shop"`, &pb.StartRestoreRequest{RestoreId: onceID, App: "blog", To: "before release 1 of shop"})
	r.refuses("exists, or has data", &pb.StartRestoreRequest{RestoreId: onceID, App: "blog", Source: "shop"})
	r.refuses("exists, or has data", &pb.StartRestoreRequest{RestoreId: onceID, App: "shop", Source: "blog"})
	r.refuses("in the year 1", &pb.StartRestoreRequest{RestoreId: onceID, App: "blog", At: timestamppb.New(time.Time{})})
	r.accepts(&pb.StartRestoreRequest{RestoreId: onceID, App: "blog", To: "5m", AllowEmpty: true})
}

func TestNothingElseChangesAnAppDuringItsRestore(t *testing.T) {
	r, deploy := servesShop(t), deployOf(specOf("blog"))
	for reason, stuck := range map[string]string{"is restoring blog": "", "is stuck": "the disk is full"} {
		writeRestore(t, r.s, &pb.Restore{App: "blog", Phase: pb.Restore_PHASE_CHANGING, Stuck: stuck})
		r.refuses(reason, deploy)
		r.refuses(reason, &pb.PlanReleaseRequest{App: "blog", Components: deploy.GetComponents()})
		r.refuses(reason, &pb.EraseHistoryRequest{App: "blog"})
		r.refuses(reason, &pb.StartExecRequest{App: "blog", ExecId: onceID})
		r.refuses(reason,
			&pb.RestoreAppRequest{App: "blog", ReleaseId: onceID, Releases: []*pb.Release{releaseOf(specOf("blog"))}})
	}
	writeRestore(t, r.s, &pb.Restore{
		App: "blog", Phase: pb.Restore_PHASE_ENDED, Outcome: pb.Restore_OUTCOME_RESTORED, UndoAt: timestamppb.Now(),
	})
	r.refuses("before the migrations", deploy)
	deploy.MigratedAfter = timestamppb.Now()
	r.accepts(deploy)
}

func TestStepOfARestoreDoesNotOverwriteItsCancellation(t *testing.T) {
	r, old := servesShop(t), &pb.Restore{App: "shop", RestoreId: onceID, Phase: pb.Restore_PHASE_CHANGING}
	writeRestore(t, r.s, old)
	r.accepts(&pb.CancelRestoreRequest{App: "shop", RestoreId: onceID})
	if err := r.apps.restores.Swap(old, old); !errors.Is(err, restorer.ErrChanged) || r.fsm.AppRestores()[0].GetFailure() == nil {
		t.Errorf("the restore is %v: %v", r.fsm.AppRestores(), err)
	}
}

func TestOnlyOldResultsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		for app, age := range map[string]time.Duration{"old": keepUpdates + time.Second, "recent": keepUpdates} {
			ended := timestamppb.New(time.Now().Add(-age))
			writeRestore(t, r.s, &pb.Restore{App: app, Phase: pb.Restore_PHASE_ENDED, EndedAt: ended})
			r.put(raftfsm.PutUpdate(&pb.Update{Name: app, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, EndedAt: ended}))
		}
		go r.apps.restores.run()
		r.apps.rollouts.InProgress()
		synctest.Wait()
		if restores, updates := r.fsm.AppRestores(), r.fsm.Updates(); len(restores) != 1 || len(updates) != 1 ||
			restores[0].GetApp() != "recent" || updates[0].GetName() != "recent" {
			t.Errorf("the metadata has %v and %v", restores, updates)
		}
	})
}

func TestErasureReplacesOnlyThatOfTheSameApp(t *testing.T) {
	r := servesShop(t)
	for _, app := range []string{"shop", "blog", "shop"} {
		r.accepts(&pb.EraseHistoryRequest{App: app})
	}
	if all := r.fsm.Erasures().GetAll(); len(all) != 2 {
		t.Errorf("the erasures are %v", all)
	}
}

func TestErasureIncludesTheAppsPreviewsWhileTheyHadTheirNames(t *testing.T) {
	r := servesShop(t)
	r.put(raftfsm.PutRemovedPreview(&pb.Preview{App: "shop-old", Of: "shop", RemovedAt: &timestamppb.Timestamp{Seconds: 1}}))
	for app, of := range map[string]string{"shop-1": "shop", "shop-2": "shop", "blog-1": "blog"} {
		if err := r.s.services.rememberPreview(r.apps, &pb.Preview{App: app, Of: of}); err != nil {
			t.Fatal(err)
		}
	}
	r.accepts(&pb.EraseHistoryRequest{App: "shop"})
	e := r.fsm.Erasures().GetAll()[0]
	if now, until := e.GetUntil().AsTime(), e.GetPreviews(); len(until) != 2 || !until["shop-1"].AsTime().Equal(now) ||
		until["shop-2"] == nil || !until["shop-2"].AsTime().Before(now) {
		t.Errorf("the erasure is %v", e)
	}
}

func TestAppIsNotRestoredToAMomentWithMixedData(t *testing.T) {
	r, first, pause := servesShop(t), releaseOf(specOf("shop")), releaseOf(specOf("shop"))
	at := func(second int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: second} }
	to := func(second int64) *pb.StartRestoreRequest {
		return &pb.StartRestoreRequest{App: "shop", RestoreId: onceID, At: at(second), WithRelease: true, AllowEmpty: true}
	}
	first.Steps, first.StartedAt, first.EndedAt = []*pb.Step{{Component: "migrate"}}, at(10), at(20)
	pause.Number, pause.Cause, pause.PausedAt = 2, release.Pause, at(30)
	r.put(raftfsm.PutRelease(first))
	r.put(raftfsm.PutRelease(pause))
	r.refuses("may not have ended by then", to(15))
	r.refuses("was being restored", to(35))
	r.accepts(to(25))
}

// The data of an app is all that is named after it.
func TestOnlyTheDataOfAWholeAppIsRestoredOrErased(t *testing.T) {
	r := servesShop(t)
	r.refuses("shop.web", &pb.EraseHistoryRequest{App: "shop.web"})
	r.refuses("shop.web", &pb.StartRestoreRequest{RestoreId: onceID, App: "shop.web", Source: "blog", AllowEmpty: true})
	r.refuses("shop.web", &pb.StartRestoreRequest{RestoreId: onceID, App: "blog", Source: "shop.web", AllowEmpty: true})
}

func TestSnapshotOfAnAppBringsBackOnlyThatApp(t *testing.T) {
	r, saved := servesShop(t), releaseOf(specOf("blog"))
	from := func(releases ...*pb.Release) *pb.RestoreAppRequest {
		return &pb.RestoreAppRequest{App: "blog", ReleaseId: onceID, Releases: releases}
	}
	saved.Number = 2
	removal := &pb.Release{App: "blog", ReleaseId: onceID, Number: 3, Removal: true, State: pb.UpdateState_UPDATE_STATE_RUNNING}
	r.refuses("release 1 is invalid", from(saved, releaseOf(specOf("shop"))))
	r.refuses("was not running", from(removal, saved))
	r.accepts(from(saved))
}

func TestDeposedLeaderStopsNoAppForARestore(t *testing.T) {
	r := servesShop(t)
	r.shortTerm()()
	for range 30 { // the token for updates is free too, and select chooses at random
		if r.apps.restores.Release(&pb.Release{App: "shop", Cause: release.Pause}, 0) == nil || r.s.apps.history("shop").Paused() {
			t.Fatal("the app is stopped")
		}
	}
}
