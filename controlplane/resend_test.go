package controlplane

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// countingConn is a connection to a node that accepts all calls.
type countingConn struct {
	silentConn

	calls *atomic.Int64
}

func (c countingConn) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	c.calls.Add(1)
	return nil
}

// While one node was too busy to answer, each retry sent the tables to all other nodes, too.
func TestSlowNodeCausesNoCallsToOtherNodes(t *testing.T) {
	for table, keep := range map[string]func(*lead){
		"routes":    func(l *lead) { l.router.keepRoutes(func(*sync.WaitGroup) {}) },
		"providers": func(l *lead) { l.providers.keepProviders() },
	} {
		synctest.Test(t, func(t *testing.T) {
			known, _, c := leads(t)
			withProviders(t, known, []string{"n1", "n2"})
			var calls atomic.Int64
			peers := rpc.NewPeersOver(func(nodeID, _ string) (rpc.Conn, error) {
				if nodeID == "n1" {
					return countingConn{calls: &calls}, nil
				}
				return silentConn{}, nil
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			storing := storingCluster{c, func(cmd *pb.Command) { write(t, known.fsm, cmd) }}
			s := New(Config{NodeID: "me", NodeName: "me"}, storing, known.fsm, peers, discardEvents{})
			l := s.newLead(ctx, 1, time.Now())
			l.recovery.finish()
			keep(l)
			if got := calls.Load(); got < 4 || got > 7 {
				t.Errorf("a healthy node has got the %s %d times in a minute", table, got)
			}
		})
	}
}
