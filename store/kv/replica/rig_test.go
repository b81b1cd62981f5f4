package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// patience is how long a test waits for a condition. It is generous because tests share two cores.
const patience = 30 * time.Second

// directory stands in for gossip: it knows the current address of each node.
type directory struct {
	mu    sync.Mutex
	addrs map[string]string
}

func (d *directory) addr(id string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addrs[id]
}

func (d *directory) set(id, addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addrs[id] = addr
}

// node is one Group with a port of its own, as in a separate process.
type node struct {
	*Group
	id, dir string
	port    *rpc.Port
	stream  atomic.Pointer[rpc.RaftStream]
	full    atomic.Bool
	aside   atomic.Bool
	deaf    sync.RWMutex // see muffler
	end     func()
}

// cluster is a set of nodes that know each other's addresses.
type cluster struct {
	t     testing.TB
	where *directory
	// cramped has the ids of the nodes whose disks are nearly full.
	cramped sync.Map
	// censored is a text that no node can send, or nil.
	censored atomic.Pointer[string]
	// looks counts how often leaders have looked at their groups.
	looks atomic.Int64

	mu    sync.Mutex // guards nodes
	nodes []*node
}

func (c *cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// newCluster starts n nodes. None of them is in a group yet.
func newCluster(t testing.TB, n int) *cluster {
	t.Helper()
	c := &cluster{t: t, where: &directory{addrs: map[string]string{}}}
	for i := range n {
		c.start(fmt.Sprint("n", i), t.TempDir())
	}
	return c
}

// founded starts n nodes and waits until all of them are voters.
func founded(t testing.TB, n int) *cluster {
	t.Helper()
	c := newCluster(t, n)
	c.follow(c.group(1, "n0", c.all()...))
	c.settled(c.all()...)
	return c
}

func (c *cluster) start(id, dir string) *node {
	c.t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	addr := port.Addr().String()
	n := &node{id: id, dir: dir, port: port}
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("REPLICA_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
	}
	n.Group, err = New(Config{
		NodeID: id, Dir: dir, Addr: c.where.addr, Log: log, TimingMultiplier: 1, Aside: n.aside.Load,
		Full: func() error {
			if n.full.Load() {
				return errors.New("full")
			}
			return nil
		},
		OpenStream: func() StreamLayer {
			n.stream.Store(port.ReplicaStream(addr))
			return censor{muffler{n.stream.Load(), &n.deaf}, &c.censored}
		},
		TooSmall: func(string) bool {
			c.looks.Add(1)
			return false
		},
		Cramped: func(nodeID string) bool {
			_, yes := c.cramped.Load(nodeID)
			return yes
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.where.set(id, addr)
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() {
		if err := port.Run(ctx); err != nil {
			c.t.Errorf("the port of %s: %v", id, err)
		}
	})
	work.Go(func() {
		if err := n.Run(ctx); err != nil {
			c.t.Errorf("run %s: %v", id, err)
		}
	})
	n.end = sync.OnceFunc(func() {
		cancel()
		_ = port.Close()
		work.Wait()
		if err := n.Close(); err != nil {
			c.t.Errorf("close %s: %v", id, err)
		}
	})
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	c.t.Cleanup(n.end)
	return n
}

// censor is a stream layer whose calls break when they contain a text.
type censor struct {
	StreamLayer

	text *atomic.Pointer[string]
}

func (c censor) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := c.StreamLayer.Dial(to, timeout)
	if err != nil || c.text.Load() == nil {
		return conn, err
	}
	return censoredConn{conn, c.text}, nil
}

type censoredConn struct {
	net.Conn

	text *atomic.Pointer[string]
}

func (c censoredConn) Write(data []byte) (int, error) {
	if text := c.text.Load(); text != nil && bytes.Contains(data, []byte(*text)) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(data)
}

// kill ends a node like a power failure. It returns a copy of the node's directory from that
// moment.
func (c *cluster) kill(n *node) (left string) {
	c.t.Helper()
	if stream := n.stream.Load(); stream != nil {
		stream.Cut()
	}
	left = c.t.TempDir()
	err := filepath.WalkDir(n.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		rel, err := filepath.Rel(n.dir, path)
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(left, rel)), 0o700); err != nil {
			return err
		}
		from, err := os.Open(path)
		if err != nil {
			return err
		}
		defer from.Close()
		to, err := os.Create(filepath.Join(left, rel))
		if err != nil {
			return err
		}
		defer to.Close()
		_, err = io.Copy(to, from)
		return err
	})
	if err != nil {
		c.t.Fatalf("copy what %s left: %v", n.id, err)
	}
	n.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = slices.DeleteFunc(slices.Clone(c.nodes), func(other *node) bool { return other == n })
	return left
}

func (c *cluster) group(generation uint64, founder string, voters ...*node) *pb.ReplicaGroup {
	group := &pb.ReplicaGroup{Generation: generation, FounderId: founder}
	for _, n := range voters {
		group.Voters = append(group.Voters, &pb.ProviderPlace{NodeId: n.id, RpcAddr: c.where.addr(n.id)})
	}
	return group
}

func (c *cluster) follow(group *pb.ReplicaGroup) {
	for _, n := range c.all() {
		n.Follow(group)
	}
}

// settled waits until exactly these nodes are voters and one of them leads.
func (c *cluster) settled(nodes ...*node) {
	c.t.Helper()
	waitFor(c.t, "the group to settle", func() string {
		leader := c.leads()
		if leader == nil {
			return "no leader"
		}
		s := leader.Current()
		if s == nil {
			return "the leader has just left"
		}
		have := votersOf(s.Raft)
		if f := s.Raft.GetConfiguration(); len(f.Configuration().Servers) != len(have) {
			return fmt.Sprintf("some members are not voters yet: %v", f.Configuration().Servers)
		}
		if len(have) != len(nodes) {
			return fmt.Sprintf("the voters are %v", have)
		}
		for _, n := range nodes {
			found := false
			for _, id := range have {
				found = found || id == n.id
			}
			if !found {
				return fmt.Sprintf("the voters are %v, without %s", have, n.id)
			}
			// A node votes only for voters that it knows. Until all know each other, one death may
			// leave no leader.
			if s := n.Current(); s == nil || len(votersOf(s.Raft)) != len(have) {
				return fmt.Sprintf("%s doesn't know all voters yet", n.id)
			}
		}
		return ""
	})
}

// compact makes a node take a snapshot and shorten its log.
func (c *cluster) compact(n *node) {
	c.t.Helper()
	before := n.Current().Raft.Stats()["last_snapshot_index"]
	n.Current().State.grown <- trailingLogs
	waitFor(c.t, "a snapshot", func() string {
		if n.Current().Raft.Stats()["last_snapshot_index"] == before {
			return "none"
		}
		return ""
	})
}

func votersOf(r *raft.Raft) (ids []string) {
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func (c *cluster) leads() *node {
	for _, n := range c.all() {
		if _, self := n.Leader(); self {
			return n
		}
	}
	return nil
}

func (c *cluster) leader() *node {
	c.t.Helper()
	var n *node
	waitFor(c.t, "a leader", func() string {
		if n = c.leads(); n == nil {
			return "none"
		}
		return ""
	})
	return n
}

func (c *cluster) node(id string) *node {
	for _, n := range c.all() {
		if n.id == id {
			return n
		}
	}
	return nil
}

// waitFor waits until unmet returns "". Otherwise unmet returns why the condition doesn't hold yet.
func waitFor(t testing.TB, what string, unmet func() string) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for {
		reason := unmet()
		if reason == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s: %s", patience, what, reason)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// anywhere calls the store on the current leader and retries until it gets an answer. Package
// provider does the same over gRPC.
type anywhere struct {
	c        *cluster
	provider string
	quota    capability.Quota
}

var _ capability.KV = anywhere{}

func (a anywhere) Close() error { return nil }

func (a anywhere) Check(ctx context.Context) error {
	return a.do(ctx, func(ctx context.Context, s *Store) error { return s.Check(ctx) })
}

func (a anywhere) do(ctx context.Context, call func(context.Context, *Store) error) error {
	ctx = WithCallID(ctx, NewCallID())
	for {
		err := error(capability.Errorf(capability.Unavailable, "no leader"))
		if n := a.c.leads(); n != nil {
			err = call(ctx, n.Store(a.provider, a.quota))
		}
		if e := capability.FromError(err); e == nil || e.Status != capability.Unavailable {
			return err
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return capability.FromError(ctx.Err())
		}
	}
}

func (a anywhere) Get(ctx context.Context, bucket, key string) (e capability.Entry, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		e, err = s.Get(ctx, bucket, key)
		return err
	})
	return e, err
}

func (a anywhere) Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		revision, ok, err = s.Exists(ctx, bucket, key)
		return err
	})
	return revision, ok, err
}

func (a anywhere) Set(
	ctx context.Context, bucket, key string, value []byte, o capability.SetOptions,
) (revision uint64, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		revision, err = s.Set(ctx, bucket, key, value, o)
		return err
	})
	return revision, err
}

func (a anywhere) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		existed, err = s.Delete(ctx, bucket, key, ifRevision)
		return err
	})
	return existed, err
}

func (a anywhere) Increment(ctx context.Context, bucket, key string, by int64) (sum int64, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		sum, err = s.Increment(ctx, bucket, key, by)
		return err
	})
	return sum, err
}

func (a anywhere) List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error) {
	err = a.do(ctx, func(ctx context.Context, s *Store) (err error) {
		keys, more, err = s.List(ctx, bucket, prefix, after, limit)
		return err
	})
	return keys, more, err
}
