package leadership_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// All hosts were stopped, and only two of the three were started again.
func TestAbsentVoterDelaysUpdatesOnlyAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := rig.Leads(t)
		c.Nodes = []cluster.Member{c.Nodes[0], c.Nodes[1], c.Nodes[3]}
		rig.SurroundingsOf(s.View).Cluster = rig.ThreeVoters{Cluster: c, Leader: "me"}
		l.Recovery.Forget("n2")
		l.Recovery.NoteCopiesOf("n1")
		if l.Recovery.KnowsEnough() {
			t.Error("the third host may be about to start, but the leader doesn't wait for it")
		}
		time.Sleep(time.Hour) // simulated
		l.Began = time.Now()
		l.Recovery.AwaitNodes()
		if !l.Recovery.KnowsEnough() || time.Since(l.Began) > 0 {
			t.Errorf("an hour later, a new leader waits for it, and a release for %s", time.Since(l.Began))
		}
	})
}

// lateCluster has a second voter, n1, which gossip sees only some time after the election.
type lateCluster struct {
	rig.Cluster

	seen    *atomic.Bool
	changed chan struct{}
}

func (lateCluster) Voters() []string { return []string{"me", "n1"} }

func (c lateCluster) Changed() <-chan struct{} { return c.changed }

func (c lateCluster) Member(nodeID string) (cluster.Member, bool) {
	m, ok := c.Cluster.Member(nodeID)
	if nodeID == "n1" && !c.seen.Load() {
		m.State = "dead"
	}
	return m, ok
}

// A storm test (seed 3699831063) replaced n3. The leader was cut off, restarted, and led again
// before gossip saw n2, which alone still knew what had run on n3.
func TestLeaderAsksVotersThatGossipSeesLate(t *testing.T) {
	s, l, c := rig.Leads(t)
	late := lateCluster{c, &atomic.Bool{}, make(chan struct{})}
	voter := s.Beside("n1", late, "")
	voter.Reporters.Begin("n3")
	voter.Reporters.End("n3")
	voter.Ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: 7},
		[]*pb.Instance{rig.Instance("i", "n3", 1, 1, rig.Running)})
	server := grpc.NewServer()
	voter.Register(server)
	conn := rig.DialServed(t, server)
	rig.SurroundingsOf(s.View).Cluster = late
	rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return conn, nil }

	l.Recovery.Forget("n3")
	if l.Recovery.AskVoters() || s.Ledger.Get("i") != nil {
		t.Fatal("n1 can't be reached yet, but counts as asked")
	}
	asked := make(chan struct{})
	go func() { defer close(asked); l.Recovery.CollectLateCopies() }()
	late.seen.Store(true)
	close(late.changed)
	select {
	case <-asked:
	case <-time.After(time.Minute):
		t.Fatal("the leader still asks")
	}
	if i := s.Ledger.Get("i"); i.GetNodeId() != "n3" || s.Ledger.Position("n3").Seq != 7 {
		t.Errorf("the leader knows %v", i)
	}
}
