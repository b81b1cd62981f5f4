package client

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// nodeCheckEvery is how often a command that follows something checks that its node still
	// answers. A host that has lost power doesn't close its connections.
	nodeCheckEvery = time.Second
	// nodeCheckTimeout is how long a node may take to answer before the command asks others, too.
	nodeCheckTimeout = 3 * time.Second
	// nodeAskTimeout is how long they may all take then. It includes opening a connection.
	nodeAskTimeout = 3 * time.Second
	// leaderAwaited is how long a node may be without a leader before the command looks for one that
	// isn't. Elections take less.
	leaderAwaited = 5 * time.Second
	// nodesAsked is how many other nodes are asked at the same time.
	nodesAsked = 8
	// nodesListed is how often the command asks for the addresses of the other nodes.
	nodesListed = time.Minute
)

// failover connects a command to the cluster. When its node stops answering or loses contact with
// the leader, it changes to another node. Open calls then fail, and can be repeated at once.
type failover struct {
	client *Client // that of the user's node

	mu   sync.Mutex // guards what follows
	addr string
	conn *grpc.ClientConn

	nodes []string // the addresses of all nodes, and the one that the user has given
}

var _ grpc.ClientConnInterface = (*failover)(nil)

// WithFailover calls do with a client whose calls any node may serve.
func (c *Client) WithFailover(ctx context.Context, do func(context.Context, *Client) error) error {
	if _, already := c.calls.(*failover); already {
		return do(ctx, c)
	}
	first, err := c.conn.get(ctx)
	if err != nil {
		return err
	}
	f := &failover{client: c, addr: c.To.Addr, conn: first, nodes: []string{c.To.Addr}}
	if len(c.To.SSH) > 1 {
		f.addr = "SSH" // the first connection may lead to any host
	}
	moving := *c
	moving.callThrough(f)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f.run(ctx)
	}()
	defer func() {
		cancel()
		<-ended
		if f.conn != first {
			_ = f.conn.Close() // it has no calls
		}
	}()
	return do(ctx, &moving)
}

// Invoke implements grpc.ClientConnInterface.
func (f *failover) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	_, conn := f.current()
	return conn.Invoke(ctx, method, args, reply, opts...)
}

// NewStream implements grpc.ClientConnInterface.
func (f *failover) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	_, conn := f.current()
	return conn.NewStream(ctx, desc, method, opts...)
}

func (f *failover) current() (addr string, conn *grpc.ClientConn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.addr, f.conn
}

// run checks the current node until ctx ends, and changes to another one if necessary.
func (f *failover) run(ctx context.Context) {
	var listed time.Time
	served := time.Now()
	for ctx.Err() == nil {
		_, conn := f.current()
		err := check(ctx, conn, nodeCheckTimeout)
		if err == nil {
			served = time.Now()
		}
		silent := rpc.CodeOf(err) == rpc.CommunicationFailure || rpc.CodeOf(err) == rpc.Timeout
		if silent || time.Since(served) > leaderAwaited {
			f.change(ctx)
			retry.Pause(ctx, FollowWaitMost)
			continue
		}
		if time.Since(listed) > nodesListed && f.list(ctx, conn) {
			listed = time.Now()
		}
		wait, cancel := context.WithTimeout(ctx, nodeCheckEvery)
		conn.WaitForStateChange(wait, connectivity.Ready) // at once if the connection breaks
		cancel()
	}
}

// check returns an error if a node doesn't answer in time, or doesn't know the leader.
func check(ctx context.Context, conn *grpc.ClientConn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	service := pb.ControlPlaneService_ServiceDesc.ServiceName
	resp, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: service})
	if err == nil && resp.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		err = rpc.Errorf(rpc.NoLeader, "the node has no leader")
	}
	return err
}

// list asks a node for the addresses of the others.
func (f *failover) list(ctx context.Context, conn *grpc.ClientConn) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, nodeCheckTimeout)
	defer cancel()
	resp, err := pb.NewControlPlaneServiceClient(conn).ListMembers(ctx, &pb.ListMembersRequest{Local: true})
	if err != nil {
		return false
	}
	f.nodes = f.nodes[:1]
	for _, m := range resp.GetMembers() {
		if m.GetState() == "alive" {
			f.nodes = append(f.nodes, m.GetRpcAddr())
		}
	}
	return true
}

// change asks some nodes, including the current one, and uses the first that answers.
func (f *failover) change(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before, old := f.current()
	others := slices.DeleteFunc(slices.Clone(f.nodes), func(addr string) bool { return addr == before })
	rand.Shuffle(len(others), func(a, b int) { others[a], others[b] = others[b], others[a] })
	others = others[:min(len(others), nodesAsked)]

	type answer struct {
		addr string
		conn *grpc.ClientConn
		ok   bool
	}
	answers := make(chan answer)
	go func() { answers <- answer{before, old, check(ctx, old, nodeAskTimeout) == nil} }()
	for _, addr := range others {
		go func() {
			conn, err := f.dial(ctx, addr)
			answers <- answer{addr, conn, err == nil && check(ctx, conn, nodeAskTimeout) == nil}
		}()
	}
	chosen := answer{before, old, false}
	for range len(others) + 1 {
		a := <-answers
		if a.ok && !chosen.ok {
			chosen = a
			cancel() // the others give up
		} else if a.conn != nil && a.conn != old {
			_ = a.conn.Close() // it has no calls
		}
	}
	if chosen.conn == old {
		return
	}
	f.mu.Lock()
	f.addr, f.conn = chosen.addr, chosen.conn
	f.mu.Unlock()
	_ = old.Close() // ends its calls, so that they are repeated
	f.client.IO.Note("no answer from the cluster through %s; continuing through %s", before, chosen.addr)
}

// dial connects to another node with the user's token. Who uses a socket has none, but may have
// signed in to the cluster.
func (f *failover) dial(ctx context.Context, addr string) (*grpc.ClientConn, error) {
	to := f.client.To.OtherNode(addr)
	return to.Connect(ctx, nil)
}
