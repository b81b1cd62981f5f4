//go:build all

package controlplane

import (
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A leader that had been frozen for 15 seconds once confirmed the stop of an instance that its
// successor had moved.
func TestDeposedLeaderAcknowledgesNoStartOrStop(t *testing.T) {
	s, _, a := leadLateAgent(t)
	spec := &pb.InstanceSpec{Name: "web", ModuleHash: a.put(actor(t)), Args: []string{"sleep", "100000"},
		MemoryLimitBytes: 4 << 20}
	req := &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{uuid.Must(uuid.NewV7()).String()}}
	if _, err := s.StartInstance(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	s.Cluster.(rig.Cluster).Deposed.Store(true)
	if resp, err := s.StartInstance(t.Context(), req); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a start was acknowledged with %v, %v", resp, err)
	}
	if resp, err := s.StopInstance(t.Context(),
		&pb.StopInstanceRequest{Refs: req.GetInstanceIds()}); rpc.CodeOf(err) != rpc.NoLeader {
		t.Errorf("a stop was acknowledged with %v, %v", resp, err)
	}
}

// Once, the order to move an instance arrived after its stop, and the instance ran again.
func TestStopUsesALaterGenerationThanAnUnansweredMove(t *testing.T) {
	s, _, a := leadLateAgent(t)
	id := uuid.Must(uuid.NewV7()).String()
	spec := &pb.InstanceSpec{Name: "web", ModuleHash: a.put(actor(t)), Args: []string{"sleep", "100000"},
		MemoryLimitBytes: 4 << 20}
	if _, err := s.StartInstance(t.Context(), &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{id}}); err != nil {
		t.Fatal(err)
	}
	l, err := s.leading()
	if err != nil {
		t.Fatal(err)
	}
	failMove(t, l, id, "me")
	resp, err := s.StopInstance(t.Context(), &pb.StopInstanceRequest{Refs: []string{id}})
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the stop returned %v, %v", resp, err)
	}
	if i := resp.GetInstances()[0]; i.GetStatus() != rig.Stopped || i.GetGeneration() != 3 {
		t.Errorf("the record is %v in generation %d; the move had generation 2", i.GetStatus(), i.GetGeneration())
	}
}
