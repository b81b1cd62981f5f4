//go:build all

package agent

import (
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The leader asks whether an instance has run, to decide about the instances that it replaces.
func TestMovedInstanceKeepsItsLastStart(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		from := &pb.Instance{StartedAt: timestamppb.Now()}
		h.mu.Lock()
		rec := h.acceptLocked(spec(h.hash), &pb.StartOrder{InstanceId: newID(), Generation: 2, MovedFrom: from})
		h.mu.Unlock()
		if !proto.Equal(rec.GetStartedAt(), from.GetStartedAt()) {
			h.t.Errorf("it was last started at %v, want %v", rec.GetStartedAt(), from.GetStartedAt())
		}
	})
}

// In the storm 4187202330, an instance of a lost node ran on a node whose disk hung. That node gave
// it up three seconds later, and nobody knew it any more.
func TestMovedInstanceDoesNotRunBeforeTheJournalHasIt(t *testing.T) {
	withAgent(t, func(h *timeTraveler) {
		t := h.t
		synctest.Wait()
		var err error
		if h.recorder.journal, _, err = journal.Open(journal.Config{Dir: t.TempDir()}); err != nil { // it writes nothing before Run
			t.Fatal(err)
		}
		id := newID()
		resp, err := h.startInstances(t.Context(), &pb.NodeAgentServiceStartInstanceRequest{
			Fence: fence, Spec: spec(h.hash, "sleep", "60000"),
			Orders: []*pb.StartOrder{{InstanceId: id, Generation: 2, MovedFrom: &pb.Instance{}}},
		})
		if f := resp.GetFailures(); len(f) != 1 || f[0].GetErrorCode() != string(rpc.ResourceExhausted) || len(h.events(id)) > 0 {
			t.Errorf("the answer is %v, %v, with the events %v", resp, err, h.events(id))
		}
		if err := h.recorder.runJournal()(); err != nil {
			t.Error(err)
		}
	})
}
