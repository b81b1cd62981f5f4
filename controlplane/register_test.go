package controlplane

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// slowLog is a cluster whose log takes a while for each write.
type slowLog struct {
	simulatedCluster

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
		s, _, c := leads(t)
		var fsm sync.Mutex
		log := slowLog{simulatedCluster: c, t: t, mu: &sync.Mutex{}, now: new(int), most: new(int), write: func(cmd *pb.Command) {
			fsm.Lock()
			defer fsm.Unlock()
			write(t, s.fsm, cmd)
		}}
		surroundingsOf(s).Cluster = log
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
					_, err := s.RegisterNode(call, &pb.RegisterNodeRequest{Node: node})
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

func TestNodeCannotFillTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := leads(t)
		node := &pb.Node{NodeId: uuid.NewString(), Name: "greedy", KeyHash: make([]byte, 1<<20), Capabilities: feature.Names()}
		if _, err := s.RegisterNode(t.Context(), &pb.RegisterNodeRequest{Node: node}); rpc.CodeOf(err) != rpc.InvalidRequest {
			t.Errorf("a registration of 1 MiB: %v", err)
		}
	})
}

// lateGossip is a cluster whose nodes have other names than its gossip says.
type lateGossip struct {
	simulatedCluster

	t     *testing.T
	s     *Server
	names map[string]string // by node id
}

func (c lateGossip) NameAt(_ context.Context, nodeID, _ string) string { return c.names[nodeID] }

func (c lateGossip) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	err, _ = c.s.fsm.Apply(&raft.Log{Data: raw}).(error)
	return err
}

// Two hosts swapped their names, and registered before gossip told the leader. Both were refused
// and exited, because a node still answered at the address of each old name.
func TestNameIsTakenOnlyWhileItsNodeAnswersWithIt(t *testing.T) {
	for answer, free := range map[string]bool{"web": false, "db": true} {
		s, l, c := leads(t)
		c.members[1].Name = "web"
		write(t, s.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "n1", Name: "web"}}}})
		surroundingsOf(s).Cluster = lateGossip{simulatedCluster: c, t: t, s: s, names: map[string]string{"n1": answer}}
		err := l.registrar.putNode(t.Context(), &pb.Node{NodeId: "n2", Name: "web", RpcAddr: "10.0.0.2:7401"})
		renamed, _ := s.fsm.Node("n2")
		if free && (err != nil || renamed.GetName() != "web") || !free && rpc.CodeOf(err) != rpc.InvalidRequest {
			t.Errorf("the old web answers as %s: the other node has the name %s, and got %v", answer, renamed.GetName(), err)
		}
	}
}

func TestForeignCopiedAndRemovedNodesCannotRegister(t *testing.T) {
	r, node := servesShop(t), &pb.Node{NodeId: onceID, Name: "n4", GossipAddr: "here", Capabilities: feature.Names()}
	r.raft.members = append(r.raft.members, cluster.Member{NodeID: onceID, Name: "n4", GossipAddr: "here", State: "alive"})
	r.refuses("belongs to cluster other", &pb.RegisterNodeRequest{Node: node, ClusterId: "other"})
	r.accepts(&pb.RegisterNodeRequest{Node: node})
	copied := &pb.Node{NodeId: onceID, Name: "n4", GossipAddr: "copy", Capabilities: feature.Names()}
	r.refuses("here", &pb.RegisterNodeRequest{Node: copied})
	write(t, r.fsm, raftfsm.PutSetting(raftfsm.SettingRemoved(onceID), raftfsm.Removed))
	r.refuses("was removed", &pb.RegisterNodeRequest{Node: node})
}

func TestNodeThatAnUpgradeHasMissedCannotRegister(t *testing.T) {
	r, node := servesShop(t), &pb.Node{NodeId: onceID, Name: "n4", Capabilities: []string{"proofs", "one-sync"}}
	r.refuses("node n4 runs a version before 0.7", &pb.RegisterNodeRequest{Node: node})
	node.Capabilities = append(node.Capabilities, "scale")
	r.accepts(&pb.RegisterNodeRequest{Node: node})
}

// The metadata may be from a snapshot. The node would refuse orders with its earlier epoch.
func TestLeaderAdoptsTheLaterEpochOfANode(t *testing.T) {
	r := servesShop(t)
	r.accepts(&pb.RegisterNodeRequest{Node: &pb.Node{NodeId: onceID, Name: "n4", Capabilities: feature.Names()}})
	r.accepts(&pb.RegisterNodeRequest{Node: &pb.Node{NodeId: onceID, Name: "n4", Epoch: 3, Capabilities: feature.Names()}})
	if fence := r.fenceFor(onceID); fence.GetNodeEpoch() != 3 {
		t.Errorf("orders have the fence %v", fence)
	}
}

func TestNameOfADeadNodeIsFreeOnlyAfterItsLossIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		r.raft.members[3].State = "dead"
		r.others.down.Store(true)
		for _, full := range []bool{true, false} {
			r.raft.full.Store(full)
			err := r.registrar.freeName(t.Context(), &raftfsm.NameTakenError{NodeID: "n3", Name: "n3"}, &pb.Node{NodeId: onceID})
			if n, _ := r.fsm.Node("n3"); (err != nil) != full || gone(n) == full {
				t.Errorf("the disk is full: %t, and the node is %v: %v", full, n, err)
			}
		}
	})
}
