package controlplane

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// countingConn is a connection to a node that accepts all calls.
type countingConn struct {
	rig.SilentConn

	calls *atomic.Int64
}

func (c countingConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	c.calls.Add(1)
	return nil
}

// While one node was too busy to answer, each retry sent the tables to all other nodes, too.
func TestSlowNodeCausesNoCallsToOtherNodes(t *testing.T) {
	for table, keep := range map[string]func(*lead){
		"routes":    func(l *lead) { l.router.Run(func(*sync.WaitGroup) {}) },
		"providers": func(l *lead) { l.providers.Run() },
	} {
		synctest.Test(t, func(t *testing.T) {
			known, _, c := leads(t)
			rig.WithProviders(t, known.View, []string{"n1", "n2"})
			var calls atomic.Int64
			peers := rpc.NewPeersOver(func(nodeID, _ string) (rpc.Conn, error) {
				if nodeID == "n1" {
					return countingConn{calls: &calls}, nil
				}
				return rig.SilentConn{}, nil
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			storing := rig.StoringCluster{Cluster: c, OnApply: func(cmd *pb.Command) { rig.Write(t, known.FSM, cmd) }}
			s := New(Config{NodeID: "me", NodeName: "me"}, storing, known.FSM, peers, rig.DiscardEvents{})
			l := s.newLead(ctx, 1, time.Now())
			l.recovery.Finish()
			keep(l)
			if got := calls.Load(); got < 4 || got > 7 {
				t.Errorf("a healthy node has got the %s %d times in a minute", table, got)
			}
		})
	}
}
