package controlplane

import (
	"strconv"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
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
		if err := s.checkMigrationsKept(&pb.StartReleaseRequest{App: "shop", MigratedAfter: began}); (err != nil) != refused {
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
