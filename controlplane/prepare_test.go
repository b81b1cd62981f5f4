package controlplane

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The nodes began to compile up to ten seconds after a deploy, and the leader needed as long to
// learn that they were done.
func TestNodesCompileRightAfterAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		var rounds sync.WaitGroup
		defer rounds.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		l, err := r.s.leading()
		if err != nil {
			t.Fatal(err)
		}
		l.Ctx = ctx
		rounds.Go(l.modules.Run)
		synctest.Wait()

		spec := rig.SpecOf("blog",
			&pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}})
		i := rig.Instance(uuid.NewString(), "me", 1, 1, rig.Running)
		i.Spec = spec
		r.Others.Answer(&pb.NodeAgentServiceStartInstanceResponse{Instances: []*pb.Instance{i}})
		resp, err := l.Starter.Start(ctx, &pb.StartInstanceRequest{Spec: spec, InstanceIds: []string{i.GetInstanceId()}})
		if err != nil || len(resp.GetInstances()) != 1 {
			t.Fatalf("the start has returned %v, %v", resp, err)
		}
		r.Others.Called.Clear()
		time.Sleep(modules.EarlyRound + time.Millisecond)
		if !rig.HasKey(&r.Others.Called, "KeepModules") {
			t.Error("the nodes weren't told to compile the module")
		}
		r.Others.Answer(&pb.KeepModulesResponse{PreparedHashes: []string{spec.GetModuleHash()}})
		time.Sleep(modules.EarlyRound)
		if len(l.modules.ReadyFor(i)) == 0 {
			t.Error("the leader hasn't asked again")
		}
	})
}
