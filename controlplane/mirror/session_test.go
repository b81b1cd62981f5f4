package mirror

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// fixedEtcd has the key of one node, and counts writes instead of executing them. The tests in
// mirror_test.go need a real etcd.
type fixedEtcd struct {
	etcdpb.UnimplementedKVServer
	etcdpb.UnimplementedLeaseServer

	node          *mvccpb.KeyValue
	fenced        bool // the conditions of transactions fail
	puts, deletes atomic.Int32
}

func (e *fixedEtcd) Range(context.Context, *etcdpb.RangeRequest) (*etcdpb.RangeResponse, error) {
	return &etcdpb.RangeResponse{Kvs: []*mvccpb.KeyValue{e.node}}, nil
}

func (e *fixedEtcd) Txn(_ context.Context, req *etcdpb.TxnRequest) (*etcdpb.TxnResponse, error) {
	for _, op := range req.GetSuccess() {
		switch {
		case e.fenced:
		case op.GetRequestPut() != nil:
			e.puts.Add(1)
		default:
			e.deletes.Add(1)
		}
	}
	return &etcdpb.TxnResponse{Header: &etcdpb.ResponseHeader{}, Succeeded: !e.fenced}, nil
}

func (*fixedEtcd) LeaseKeepAlive(stream etcdpb.Lease_LeaseKeepAliveServer) (err error) {
	for err == nil {
		if _, err = stream.Recv(); err == nil {
			err = stream.Send(&etcdpb.LeaseKeepAliveResponse{TTL: 1})
		}
	}
	return err
}

// serve serves in memory until the test ends, and returns the configuration of a mirror.
func (e *fixedEtcd) serve(t *testing.T) Config {
	t.Helper()
	ln, server := bufconn.Listen(1<<16), grpc.NewServer()
	etcdpb.RegisterKVServer(server, e)
	etcdpb.RegisterLeaseServer(server, e)
	go func() { _ = server.Serve(ln) }() // if it fails, so do the calls
	t.Cleanup(server.Stop)
	dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return ln.DialContext(ctx) })
	return Config{Etcd: Etcd{Endpoints: []string{"127.0.0.1:0"}}, dialOptions: []grpc.DialOption{dial}}
}

func TestOnlyTheLatestLeaderWithAllMetadataChangesTheCopy(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*simulated, *fixedEtcd)
		want   error
		puts   int32
	}{
		"the leader":     {func(*simulated, *fixedEtcd) {}, nil, 4},
		"a follower":     {func(s *simulated, _ *fixedEtcd) { s.lead(0) }, errNotOurs, 0},
		"behind its log": {func(s *simulated, _ *fixedEtcd) { s.barrier = func() error { return io.EOF } }, errNotOurs, 0},
		"a new quorum":   {func(s *simulated, _ *fixedEtcd) { s.fsm = raftfsm.New() }, errNotOurs, 0},
		"deposed":        {func(s *simulated, e *fixedEtcd) { e.node.Lease = leaseOf(s.id, 2) }, errOvertaken, 0},
		"just deposed":   {func(_ *simulated, e *fixedEtcd) { e.fenced = true }, errOvertaken, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := leading(t)
			etcd := &fixedEtcd{node: &mvccpb.KeyValue{Key: []byte(keysOf(s.id).nodes + "n1"), Lease: leaseOf(s.id, 1)}}
			c.change(s, etcd)
			m, err := New(etcd.serve(t), s, s.fsm)
			if err != nil {
				t.Fatal(err)
			}
			defer m.leave()
			for range 2 { // the second round finds nothing to write
				err := m.copy(t.Context())
				puts, deletes := etcd.puts.Load(), etcd.deletes.Load()
				if !errors.Is(err, c.want) || puts != c.puts || deletes > 0 {
					t.Errorf("%s: %d keys are written and %d deleted: %v", name, puts, deletes, err)
				}
			}
		})
	}
}
