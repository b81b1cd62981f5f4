package replica

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// patience only ends tests that hang.
const patience = time.Minute

// cluster is a set of nodes with real ports and files.
type cluster struct {
	t       *testing.T
	timing  float64
	wish    atomic.Value // a location
	buckets sync.Map     // by location
	// atReserve is set while the keys have no room.
	atReserve atomic.Bool

	mu    sync.Mutex // guards the fields below
	nodes map[string]*node
	group *pb.ReplicaGroup
}

type node struct {
	*Engine

	id, dir, addr       string
	dead, full, badDisk atomic.Bool
	disk, spare         atomic.Int64 // bytes for all contents, and for those of the history
	historyLimit        atomic.Int64
	// hold has a channel on which uploads wait at their beginning, or nil.
	hold   atomic.Pointer[chan struct{}]
	events sync.Map // by type
	kill   func()
}

// Timings of clusters.
const (
	brisk = 0.02 // unused contents stay for 0.6 s, and claims for 6 s
	still = 1000 // the keeper makes one pass
)

// newCluster starts the nodes n0, n1 and so on, and makes the first ones voters.
func newCluster(t *testing.T, timing float64, voters, others int) (*cluster, []*node) {
	t.Helper()
	c := &cluster{t: t, timing: timing, nodes: map[string]*node{}}
	var all []*node
	for n := range voters + others {
		all = append(all, c.start(fmt.Sprint("n", n), t.TempDir()))
	}
	c.follow(all[:voters], nil)
	return c, all
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) describe(id string) Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[id]
	return Node{ID: id, Name: id, Addr: n.addr, Alive: !n.dead.Load(), BadDisk: n.badDisk.Load()}
}

func (c *cluster) alive() (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, n := range c.nodes {
		if !n.dead.Load() {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *cluster) start(id, dir string) *node {
	c.t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	c.must(err)
	n, peers := &node{id: id, dir: dir, addr: port.Addr().String()}, rpc.NewPeers(nil)
	group, err := keys.New(keys.Config{
		NodeID: id, Dir: filepath.Join(dir, "keys"), TimingMultiplier: 1, Addr: func(id string) string { return c.describe(id).Addr },
		OpenStream: func() keys.StreamLayer { return port.ReplicaStream(n.addr) },
		Full: func() error {
			if c.atReserve.Load() {
				return errors.New("the disks are nearly full")
			}
			return nil
		},
	})
	c.must(err)
	n.Engine, err = New(c.withS3(n, Config{
		NodeID: id, Dir: filepath.Join(dir, "blobs"), Keys: group, Peers: peers, Node: c.describe, Candidates: c.alive, Room: n.room,
		Event: func(kind string, _ map[string]string) { n.events.Store(kind, true) }, Log: slog.New(slog.DiscardHandler),
		Timing: c.timing,
	}))
	c.must(err)
	server := rpc.NewServer(rpc.ServerConfig{})
	n.Register(server)
	c.mu.Lock()
	c.nodes[id] = n
	group.Follow(c.group)
	c.mu.Unlock()
	ctx, stop := context.WithCancel(context.Background())
	var work sync.WaitGroup
	for _, run := range []func(context.Context) error{port.Run, group.Run, n.Run} {
		work.Go(func() { _ = run(ctx) })
	}
	work.Go(func() { _ = server.Serve(port.GRPC()) })
	n.kill = sync.OnceFunc(func() {
		n.dead.Store(true)
		stop()
		server.Stop()
		work.Wait()
		_ = errors.Join(group.Close(), peers.Close(), port.Close())
	})
	c.t.Cleanup(n.kill)
	return n
}

func (n *node) room(bytes int64) error {
	if hold := n.hold.Load(); hold != nil {
		<-*hold
	}
	if n.full.Load() || n.free() < bytes {
		return errors.New("its disk is full")
	}
	return nil
}

// follow sets the members, and waits until the live voters are ready.
func (c *cluster) follow(voters, standbys []*node) {
	c.t.Helper()
	places := func(nodes []*node) (all []*pb.ProviderPlace) {
		for _, n := range nodes {
			all = append(all, &pb.ProviderPlace{NodeId: n.id, RpcAddr: n.addr})
		}
		return all
	}
	c.mu.Lock()
	c.group = &pb.ReplicaGroup{Generation: 1, FounderId: "n0", Voters: places(voters), Standbys: places(standbys)}
	for _, n := range c.nodes {
		n.cfg.Keys.Follow(c.group)
	}
	c.mu.Unlock()
	for _, n := range voters {
		c.await("the keys of "+n.id, func() bool { return n.dead.Load() || n.cfg.Keys.Ready(c.t.Context()) == nil })
	}
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); !done(); {
		if time.Now().After(deadline) || !retry.Pause(c.t.Context(), 10*time.Millisecond) {
			c.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// awaitCopies waits until nodes have a good copy of a content.
func (c *cluster) awaitCopies(content []byte, nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.await("a good copy on "+n.id, func() bool { return n.has(content) })
	}
}

// awaitFiles waits until nodes have so many files, also temporary ones.
func (c *cluster) awaitFiles(count int, nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.await(fmt.Sprint(count, " files on ", n.id), func() bool {
			files, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "*", "*"))
			return len(files) == count
		})
	}
}

// leaderFirst sorts nodes so that the leader of the keys is the first.
func (c *cluster) leaderFirst(nodes []*node) []*node {
	c.t.Helper()
	var at int
	c.await("a leader", func() bool {
		at = slices.IndexFunc(nodes, func(n *node) bool { _, self := n.cfg.Keys.Leader(); return self })
		return at >= 0
	})
	return slices.Concat(nodes[at:], nodes[:at])
}

func (n *node) blobs() *Store { return n.Store("blob", capability.DefaultBlobQuota, patience) }

func (n *node) path(content []byte) string { return n.contents.Path(sha256.Sum256(content)) }

func (n *node) has(content []byte) bool {
	f, err := n.contents.Open(sha256.Sum256(content), int64(len(content)))
	if err != nil {
		return false
	}
	defer f.Close()
	return f.Verify(context.Background(), damage.Now) == nil
}

// spoil changes a byte in a node's copy.
func (c *cluster) spoil(n *node, content []byte, at int) {
	c.t.Helper()
	f, err := os.OpenFile(n.path(content), os.O_WRONLY, 0)
	c.must(err)
	_, err = f.WriteAt([]byte{^content[at]}, int64(at))
	c.must(errors.Join(err, f.Close()))
}
