//go:build all

package agent

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestRecoveredInstanceNeedsClearanceDespiteContact(t *testing.T) {
	dir, module := t.TempDir(), actor(t)
	rec := &pb.Instance{
		InstanceId: newID(), Generation: 1, Revision: 2, Status: isRunning,
		Spec: withPolicy(spec(hashOf(module), "sleep", "100000"), pb.PolicyType_POLICY_TYPE_ALWAYS, 0, minBackoff),
	}
	rec.Spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	j, _, err := journal.Open(journal.Config{Dir: dir, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	j.Put(rec)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := j.Run(ctx); err != nil { // brings all to disk, and ends
		t.Fatal(err)
	}

	h := newHost(t, "n1", nil, func(c *Config) { c.JournalDir = dir })
	h.push(module)
	h.contact.granted(time.Now(), time.Minute, nil)
	h.Resume(nil)
	for h.ContactRequest().GetWaiting()[rec.GetInstanceId()] != 1 {
		if h.query(rec.GetInstanceId()).GetStatus() == isRunning {
			t.Fatal("it runs without the leader's word")
		}
		time.Sleep(time.Millisecond)
	}
	h.contact.granted(time.Now(), time.Minute, []string{rec.GetInstanceId()})
	h.waitFor(rec.GetInstanceId(), isRunning)
}

// The order was sent before the node was declared lost, and arrives after the node has come back.
func TestOrderFromBeforeANodeLossIsRejected(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	h.Resume(&pb.RegisterNodeResponse{Epoch: 1})
	s := spec(h.push(actor(t)), "sleep", "100000")
	s.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	if i, err := h.start(s, newID(), 1); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Fatalf("the order of epoch 0 is answered with %v, %v", i, err)
	}
	s.OnPartition = pb.OnPartition_ON_PARTITION_KEEP
	h.mustStart(s, newID())
}
