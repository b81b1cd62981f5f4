package sqltest

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
)

// Open returns the databases of a provider with the id sql. They last until the test ends.
func Open(t testing.TB) capability.SQL {
	t.Helper()
	return databases{Group(t)}
}

// Queues returns the queues in databases that [Open] has returned. They last until the test ends.
func Queues(t testing.TB, in capability.SQL) capability.Queues {
	t.Helper()
	queues := queue.New(in.(databases).group, func() replica.Limits { return limits })
	t.Cleanup(queues.Close)
	return queues.Provider(queue.Quota{ProviderID: capability.TypeQueue, Bytes: capability.DefaultQueueQuota})
}

// Spools keeps the large results of all tests.
var Spools spool.Store

var limits = replica.Limits{Quota: capability.DefaultDatabaseQuota, Patience: capability.DefaultTimeout}

// Group returns a group that this node leads alone. It lasts until the test ends.
func Group(t testing.TB) *replica.Group {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := replica.New(replica.Config{
		NodeID: "n", Dir: t.TempDir(), TimingMultiplier: 0.2,
		OpenStream: func() raftgroup.StreamLayer { return port.DatabaseStream(port.Addr().String()) },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var (
		work   sync.WaitGroup
		failed error
	)
	work.Go(func() { failed = g.Run(ctx) })
	t.Cleanup(func() {
		stop()
		work.Wait()
		if err := errors.Join(failed, g.Close(), port.Close()); err != nil {
			t.Error(err)
		}
	})
	g.Follow(&pb.ReplicaGroup{Generation: 1, FounderId: "n", Voters: []*pb.ProviderPlace{{NodeId: "n"}}})
	for {
		changed := g.Changed()
		if _, self := g.Leader(); self {
			return g
		}
		select {
		case <-changed:
		case <-time.After(time.Minute):
			t.Fatal("the databases have no leader")
		}
	}
}

type databases struct{ group *replica.Group }

func (databases) Dialect() capability.Dialect { return capability.SQLite }

func (d databases) Connect(name string, _ bool) capability.SQLConn {
	return conn{d.group.Connect("sql", name)}
}

type conn struct{ *replica.Conn }

func (c conn) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	var call replica.Call
	rand.Read(call.ID[:])
	s.Spool = Spools.For(&s, "", limits.Quota)
	r, _, err := c.Conn.Run(ctx, call, s, limits)
	r.Settle(s.Spool, err == nil)
	return r, err
}
