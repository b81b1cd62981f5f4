package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// patience is how long a test waits for a condition.
const patience = time.Minute

func second[T any](_ T, err error) error { return err }

func roomy(int64) int64 { return 1 << 30 }

// node is one Group with a port of its own, as in a separate process.
type node struct {
	*Group
	id, dir string
	stream  atomic.Pointer[rpc.RaftStream]
	full    atomic.Bool
	aside   atomic.Bool
	lends   atomic.Int64 // to transactions that delete, while it is full
	spare   atomic.Int64 // for the history; 0 for plenty
	unsaved atomic.Int64 // for the changes that a backup needs
	stop    func()
}

// cluster is a set of nodes that know each other's addresses.
type cluster struct {
	t      testing.TB
	addrs  sync.Map
	timing float64 // the multiplier; 0 for the usual one
	old    string  // the node that takes no calls when it starts, like one of data format 2

	mu    sync.Mutex // guards nodes
	nodes []*node
}

// founded starts n nodes and waits until all of them are voters.
func founded(t testing.TB, n int) *cluster {
	t.Helper()
	c := &cluster{t: t}
	for i := range n {
		c.start(fmt.Sprint("n", i), t.TempDir())
	}
	c.follow(1, "n0")
	return c
}

func (c *cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

func (c *cluster) start(id, dir string) *node {
	c.t.Helper()
	return c.startAt("127.0.0.1:0", id, dir)
}

func (c *cluster) startAt(addr, id, dir string) *node {
	c.t.Helper()
	port, err := rpc.Listen(addr, nil, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	n := &node{id: id, dir: dir}
	c.addrs.Store(id, port.Addr().String())
	// Most tests need their leader to last. With the race detector and other tests on the same cores,
	// the process can stall for a third of a second or more.
	timing := cmp.Or(c.timing, 2)
	if _, measures := c.t.(*testing.B); measures {
		timing = 1
	}
	cfg := Config{
		NodeID: id, Dir: dir, TimingMultiplier: timing, Aside: n.aside.Load,
		Unfit: func(nodeID string) bool { return nodeID == id && n.aside.Load() },
		Addr: func(id string) string {
			addr, _ := c.addrs.LoadOrStore(id, "")
			return addr.(string)
		},
		Full: func() error {
			if n.full.Load() {
				return capability.Errorf(capability.Exhausted, "the disk is full")
			}
			return nil
		},
		Spare:    func(used int64) int64 { return cmp.Or(n.spare.Load(), roomy(used)) },
		Unsaved:  func(int64) (time.Time, int64) { return time.Time{}, n.unsaved.Load() },
		Previews: func() func(string, time.Time) bool { return func(string, time.Time) bool { return false } },
		OpenStream: func() raftgroup.StreamLayer {
			n.stream.Store(port.DatabaseStream(port.Addr().String()))
			return n.stream.Load()
		},
	}
	if n.Group, err = New(cfg); err == nil && id == c.old {
		kind := n.kind(slog.New(slog.DiscardHandler))
		kind.Answer, kind.Serve = nil, nil
		n.Group.Group, err = raftgroup.New(cfg, kind)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	n.tidyEvery = 100 * time.Millisecond
	n.Room = func(here, elsewhere int64) error {
		if max(here, elsewhere) < n.lends.Load() {
			return nil
		}
		return n.Full()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	for _, run := range []func(context.Context) error{port.Run, n.Run} {
		work.Go(func() {
			if err := run(ctx); err != nil {
				c.t.Errorf("run %s: %v", id, err)
			}
		})
	}
	n.stop = sync.OnceFunc(func() {
		c.mu.Lock()
		c.nodes = slices.DeleteFunc(c.nodes, func(other *node) bool { return other == n })
		c.mu.Unlock()
		cancel()
		work.Wait()
		if err := n.Close(); err != nil {
			c.t.Errorf("close %s: %v", id, err)
		}
	})
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	c.t.Cleanup(n.stop)
	return n
}

// follow makes the running nodes the voters of a founding, and waits until all of them know that.
func (c *cluster) follow(generation uint64, founder string) {
	c.t.Helper()
	group := &pb.ReplicaGroup{Generation: generation, FounderId: founder}
	for _, n := range c.all() {
		group.Voters = append(group.Voters, &pb.ProviderPlace{NodeId: n.id})
	}
	for _, n := range c.all() {
		n.Follow(group)
	}
	waitFor(c.t, "the group to settle", func() bool {
		return !slices.ContainsFunc(c.all(), func(n *node) bool {
			s := n.Current()
			if s == nil || s.Generation != generation {
				return true
			}
			voters := s.Raft.GetConfiguration().Configuration().Servers
			wanted := func(v raft.Server) bool {
				return slices.ContainsFunc(c.all(), func(n *node) bool { return n.id == string(v.ID) })
			}
			return len(voters) != len(group.GetVoters()) || slices.ContainsFunc(voters, func(v raft.Server) bool { return !wanted(v) }) ||
				strings.Contains(fmt.Sprint(voters), "Nonvoter")
		})
	})
	c.leader()
}

func (c *cluster) leader() (leader *node) {
	c.t.Helper()
	waitFor(c.t, "a leader", func() bool {
		leader = c.leads()
		return leader != nil
	})
	return leader
}

func (c *cluster) leads() *node {
	for _, n := range c.all() {
		if _, self := n.Leader(); self {
			return n
		}
	}
	return nil
}

// converged waits until all nodes have the same bytes of a database.
func (c *cluster) converged(name string) {
	c.t.Helper()
	waitFor(c.t, "all copies to be the same", func() bool {
		hashes := map[[sha256.Size]byte]bool{}
		for _, n := range c.all() {
			s := n.Current()
			if s == nil {
				return false
			}
			if s.Leads() {
				s.Raft.Barrier(0) // tells the others what is committed
			}
			content, err := contentOf(s.State, name)
			if err != nil {
				return false
			}
			hashes[sha256.Sum256(content)] = true
		}
		return len(hashes) == 1
	})
}

func contentOf(f *fsm, name string) ([]byte, error) {
	view := f.database(key{"sql", name}).file.View()
	defer view.Close()
	return io.ReadAll(io.NewSectionReader(pages.NewChanges(view, ""), 0, view.Size()))
}

func waitFor(t testing.TB, what string, met func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); !met(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

// guest is a connection, with helpers for tests.
type guest struct {
	*Conn
	t        testing.TB
	limits   Limits
	readOnly bool
}

func (n *node) connect(t testing.TB, name string) *guest {
	t.Helper()
	g := &guest{Conn: n.Connect("sql", name), t: t, limits: Limits{Quota: capability.DefaultDatabaseQuota, Patience: patience}}
	t.Cleanup(g.Close)
	return g
}

func newCall() Call {
	call := Call{Began: time.Now()}
	rand.Read(call.ID[:])
	return call
}

func statement(text string, args ...any) capability.Statement {
	s := capability.Statement{Text: text, Operation: capability.OperationOf(text)}
	for _, arg := range args {
		var v capability.Value
		switch arg := arg.(type) {
		case int:
			v = capability.Value{Kind: capability.Integer, Int: int64(arg)}
		case float64:
			v = capability.Value{Kind: capability.Real, Float: arg}
		case string:
			v = capability.Value{Kind: capability.Text, Bytes: []byte(arg)}
		case []byte:
			v = capability.Value{Kind: capability.Blob, Bytes: arg}
		}
		s.Args = s.Args.Append(v)
	}
	return s
}

func (g *guest) try(ctx context.Context, text string, args ...any) (capability.Result, error) {
	s := statement(text, args...)
	s.ReadOnly = g.readOnly
	r, _, err := g.Run(ctx, newCall(), s, g.limits)
	return r, err
}

// do runs a statement that must succeed, and returns its values with spaces between them.
func (g *guest) do(text string, args ...any) string {
	g.t.Helper()
	r, err := g.try(g.t.Context(), text, args...)
	if err != nil {
		g.t.Fatalf("%s: %v", text, err)
	}
	return textOf(r)
}

func (g *guest) want(text, values string, args ...any) {
	g.t.Helper()
	if got := g.do(text, args...); got != values {
		g.t.Errorf("%s returned %q, want %q", text, got, values)
	}
}

// fails runs a statement that must fail with a status and a part of a message.
func (g *guest) fails(text string, status capability.Status, message string, args ...any) capability.Result {
	g.t.Helper()
	r, err := g.try(g.t.Context(), text, args...)
	if e := capability.FromError(err); e == nil || e.Status != status || !strings.Contains(e.Message, message) {
		g.t.Errorf("%.80s returned %v, want %s with %q", text, err, status, message)
	}
	return r
}

func textOf(r capability.Result) string {
	var all []string
	for v := range r.Rows.All() {
		switch v.Kind {
		case capability.Null:
			all = append(all, "NULL")
		case capability.Integer:
			all = append(all, fmt.Sprint(v.Int))
		case capability.Real:
			all = append(all, fmt.Sprintf("%#.3g", v.Float))
		case capability.Blob:
			all = append(all, fmt.Sprintf("x'%x'", v.Bytes))
		default:
			all = append(all, string(v.Bytes))
		}
	}
	return strings.Join(all, " ")
}

// anywhere runs a statement on the leader, and repeats it as package provider does.
func (c *cluster) anywhere(name, text string, args ...any) (string, error) {
	call := newCall()
	for ; time.Since(call.Began) < patience; call.Attempt++ {
		if n := c.leads(); n != nil {
			conn := n.Connect("sql", name)
			r, _, err := conn.Run(c.t.Context(), call, statement(text, args...), Limits{Quota: 1 << 30, Patience: patience})
			conn.Close()
			if !errors.Is(err, ErrAgain) {
				return textOf(r), err
			}
		}
		<-time.After(10 * time.Millisecond)
	}
	return "", os.ErrDeadlineExceeded
}

func (c *cluster) do(name, text string, args ...any) string {
	c.t.Helper()
	values, err := c.anywhere(name, text, args...)
	if err != nil {
		c.t.Fatalf("%s: %v", text, err)
	}
	return values
}
