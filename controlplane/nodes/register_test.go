package nodes

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A node that was being drained came back while one of its instances was being moved, and the move
// failed. Once, the node had already dropped the instance, which then ran nowhere.
func TestReturnedNodeKeepsInstancesThatAreOnlyStartingElsewhere(t *testing.T) {
	s, l, _ := leads(t)
	i := rig.Instance("i", "n1", 3, 2, rig.Running)
	s.Ledger.Heard(i)
	resuming := map[string]uint64{"i": 3}
	gone := func() []string {
		t.Helper()
		ids, err := l.registrar.superseded(t.Context(), "n1", resuming)
		if err != nil {
			t.Fatal(err)
		}
		return ids
	}
	if call, err := l.Plans.Move("i", "n1", rig.OnNode("n2")); err != nil || call.Reserved().GetGeneration() != 4 {
		t.Fatalf("the move is %v, %v", call, err)
	}
	if ids := gone(); len(ids) > 0 {
		t.Errorf("it is only reserved on n2, but n1 is told to drop %v", ids)
	}
	s.Ledger.Heard(rig.Instance("i", "n2", 4, 1, pb.InstanceStatus_INSTANCE_STATUS_STARTING))
	if ids := gone(); len(ids) > 0 {
		t.Errorf("it is only starting on n2, but n1 is told to drop %v", ids)
	}
	s.Ledger.Heard(rig.Instance("i", "n2", 4, 2, rig.Running))
	if ids := gone(); len(ids) != 1 {
		t.Errorf("it runs on n2, but n1 is told to drop %v", ids)
	}
}

// slowLog is a cluster whose log takes a while for each write.
type slowLog struct {
	rig.Cluster

	t     *testing.T
	write func(cmd *pb.Command)

	mu        *sync.Mutex // guards now and most
	now, most *int
}

func (c slowLog) Apply(ctx context.Context, cmd *pb.Command) error {
	count := func(change int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		*c.now += change
		*c.most = max(*c.most, *c.now)
	}
	count(1)
	defer count(-1)
	select {
	case <-time.After(200 * time.Millisecond):
	case <-ctx.Done():
		return ctx.Err()
	}
	c.write(cmd)
	return nil
}

// A thousand nodes get their power back. All register without a timeout, at the rate of the log.
func TestLeaderAdmitsRegistrationsAtItsOwnRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 1000
		s, l, c := leads(t)
		var fsm sync.Mutex
		log := slowLog{Cluster: c, t: t, mu: &sync.Mutex{}, now: new(int), most: new(int), write: func(cmd *pb.Command) {
			fsm.Lock()
			defer fsm.Unlock()
			rig.Write(t, s.FSM, cmd)
		}}
		rig.SurroundingsOf(s.View).Cluster = log
		began := time.Now()
		var (
			mu    sync.Mutex // guards calls
			calls int
			all   sync.WaitGroup
		)
		for n := range nodes {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				node := &pb.Node{NodeId: uuid.NewString(), Name: fmt.Sprint("node-", n), Capabilities: feature.Names()}
				err := rpc.Retry(ctx, func(ctx context.Context) error {
					mu.Lock()
					calls++
					mu.Unlock()
					call, cancel := context.WithTimeout(ctx, 5*time.Second)
					defer cancel()
					_, err := l.registrar.Register(call, &pb.RegisterNodeRequest{Node: node})
					return err
				})
				if err != nil {
					t.Errorf("%s: %v", node.GetName(), err)
				}
			})
		}
		all.Wait()
		took, ideal := time.Since(began), nodes/registerAtOnce*200*time.Millisecond
		t.Logf("%d nodes registered in %s with %d calls; %d wrote at once", nodes, took, calls, *log.most)
		if *log.most > registerAtOnce {
			t.Errorf("%d registrations waited for the log at once", *log.most)
		}
		if took > 3*ideal {
			t.Errorf("they took %s; the log could write them in %s", took, ideal)
		}
		if calls > 5*nodes {
			t.Errorf("they needed %d calls", calls)
		}
	})
}

// lateGossip is a cluster whose nodes have other names than its gossip says.
type lateGossip struct {
	rig.Cluster

	t     *testing.T
	s     *rig.Node
	names map[string]string // by node id
}

func (c lateGossip) NameAt(_ context.Context, nodeID, _ string) string { return c.names[nodeID] }

func (c lateGossip) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	err, _ = c.s.FSM.Apply(&raft.Log{Data: raw}).(error)
	return err
}

// Two hosts swapped their names, and registered before gossip told the leader. Both were refused
// and exited, because a node still answered at the address of each old name.
func TestNameIsTakenOnlyWhileItsNodeAnswersWithIt(t *testing.T) {
	for answer, free := range map[string]bool{"web": false, "db": true} {
		s, l, c := leads(t)
		c.Nodes[1].Name = "web"
		rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "n1", Name: "web"}}}})
		rig.SurroundingsOf(s.View).Cluster = lateGossip{Cluster: c, t: t, s: s, names: map[string]string{"n1": answer}}
		err := l.registrar.putNode(t.Context(), &pb.Node{NodeId: "n2", Name: "web", RpcAddr: "10.0.0.2:7401"})
		renamed, _ := s.FSM.Node("n2")
		if free && (err != nil || renamed.GetName() != "web") || !free && rpc.CodeOf(err) != rpc.InvalidRequest {
			t.Errorf("the old web answers as %s: the other node has the name %s, and got %v", answer, renamed.GetName(), err)
		}
	}
}

func TestNameOfADeadNodeIsFreeOnlyAfterItsLossIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		r.Raft.Nodes[3].State = "dead"
		r.Others.Down.Store(true)
		for _, full := range []bool{true, false} {
			r.Raft.Full.Store(full)
			err := r.registrar.freeName(t.Context(),
				&raftfsm.NameTakenError{NodeID: "n3", Name: "n3"}, &pb.Node{NodeId: rig.OnceID})
			if n, _ := r.FSM.Node("n3"); (err != nil) != full || view.Gone(n) == full {
				t.Errorf("the disk is full: %t, and the node is %v: %v", full, n, err)
			}
		}
	})
}

func TestNodeThatIsTooOldOrRemovedIsNotRegistered(t *testing.T) {
	s, l, _ := leads(t)
	old := &pb.Node{NodeId: uuid.NewString(), Name: "old", Capabilities: []string{"apps"}}
	removed := &pb.Node{NodeId: uuid.NewString(), Name: "gone", Capabilities: feature.Names()}
	rig.Write(t, s.FSM, raftfsm.PutSetting(raftfsm.SettingRemoved(removed.GetNodeId()), raftfsm.Removed))
	for node, want := range map[*pb.Node]string{old: "node old runs a version before 0.7", removed: ErrRemoved.Error()} {
		_, err := l.registrar.Register(t.Context(), &pb.RegisterNodeRequest{Node: node})
		if _, stored := s.FSM.Node(node.GetNodeId()); stored || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("node %s is stored: %t; got %v, want %q", node.GetName(), stored, err, want)
		}
	}
}
