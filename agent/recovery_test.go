//go:build all

package agent

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A node returned with a damaged journal, and started an instance before it had registered. The
// leader then declared its earlier life lost, and the acknowledged instance was dropped with it.
func TestNothingStartsBeforeTheLeaderHasAcceptedTheJournal(t *testing.T) {
	h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = t.TempDir() })
	s, id := spec(h.push(actor(t)), "sleep", "100000"), newID()
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := h.startInstances(impatient, &pb.NodeAgentServiceStartInstanceRequest{
		Fence: &pb.Fence{Term: 1}, Spec: s, Orders: []*pb.StartOrder{{InstanceId: id, Generation: 1}},
	})
	wantCode(t, err, rpc.CommunicationFailure)
	if rec := h.facts.get(id); rec != nil {
		t.Fatalf("the agent has accepted %v", rec)
	}
	h.Resume(&pb.RegisterNodeResponse{Epoch: 1})
	if rec := h.mustStart(s, id); rec.GetNodeEpoch() != 1 {
		t.Errorf("it runs in epoch %d, want the new one", rec.GetNodeEpoch())
	}
}

// A node lost its journal, and with it the only record of a stop. A node that had been cut off
// returned with its copy of the instance, which then ran on.
func TestLostJournalGetsBackWhatHadEnded(t *testing.T) {
	id := newID()
	var stop *pb.Instance
	t.Run("first disk", func(t *testing.T) {
		h := newHost(t, "n1", nil, nil)
		h.mustStart(spec(h.push(actor(t)), "sleep", "100000"), id)
		stop = h.stopOne(id, false)
	})
	dir := t.TempDir()
	t.Run("without its journal", func(t *testing.T) {
		h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = dir })
		h.Resume(&pb.RegisterNodeResponse{Epoch: 1, JournalVersion: 7, Ended: []*pb.Instance{stop}})
		<-h.recorder.version.compared
	})
	h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = dir })
	if got := h.query(id).GetStatus(); got != isStopped {
		t.Errorf("after another restart, the instance is %s", got)
	}
}

// The leader declared a node lost while it stopped one of its instances. The node confirmed the
// stop, but dropped the record with the others, so a copy on another node ran on.
func TestStopKeepsItsRecordOnANodeThatLearnsOfItsLoss(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	id := newID()
	h.mustStart(spec(h.push(actor(t)), "sleep", "100000"), id)
	lost := proto.CloneOf(fence)
	lost.NodeEpoch = 1
	resp, err := h.client.StopInstance(h.ctx, &pb.NodeAgentServiceStopInstanceRequest{Fence: lost, InstanceIds: []string{id}})
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the stop returned %v, %v", resp, err)
	}
	if got := h.query(id); got.GetStatus() != isStopped {
		t.Errorf("after the stop, the record is %v", got)
	}
}

// After each restart of a sole node, its instances had crashed, and waited for their backoff.
func TestCleanShutdownIsNoCrash(t *testing.T) {
	module, id, dir := actor(t), newID(), t.TempDir()
	boot := func(t *testing.T) *host {
		t.Helper()
		h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = dir })
		h.push(module)
		return h
	}
	t.Run("start", func(t *testing.T) {
		h := boot(t)
		h.Resume(nil)
		h.mustStart(withPolicy(spec(hashOf(module), "sleep", "100000"), always, 0, time.Minute), id)
		h.StopAll(t.Context())
	})
	t.Run("stop before the leader answers", func(t *testing.T) { boot(t).StopAll(t.Context()) })
	h := boot(t)
	h.Resume(nil)
	rec := h.waitFor(id, isRunning)
	if events := h.events(id); !slices.Equal(events, []string{eventRestarted}) || rec.GetLastError() != "" {
		t.Errorf("it has the events %q and the error %q", events, rec.GetLastError())
	}
}

func TestCrashAfterACleanShutdownIsACrash(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	moved := &pb.Instance{InstanceId: newID(), Status: isRunning, LastError: awaitsNode, Spec: spec(h.push(actor(t)))}
	h.mu.Lock()
	h.recover(moved)
	h.mu.Unlock()
	if got := h.query(moved.GetInstanceId()).GetLastError(); !strings.HasPrefix(got, fact.NodeDown) {
		t.Errorf("its error is %q", got)
	}
}
