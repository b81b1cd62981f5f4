package data

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/queue"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// host is a machine with a disk. Its name is also its address.
type host struct {
	sim       *sim
	name, dir string

	mu     sync.Mutex // guards the fields below
	disks  int        // how many it has had before this one
	node   *node      // nil while it is down
	struck map[string]bool
}

// node is a process on a host.
type node struct {
	keys      *kv.Group
	databases *sql.Group
	queues    *queue.Queues

	ctx   context.Context //nolint:containedctx // ends with the process
	end   context.CancelFunc
	tasks sync.WaitGroup
}

// member is what the replicas of both groups have in common.
type member interface {
	Run(context.Context) error
	Follow(*pb.ReplicaGroup)
	Leader() (nodeID string, self bool)
	Copy() *pb.DataCopy
	Ready(context.Context) error
	Verify(context.Context, damage.Pace) ([]damage.Finding, error)
	Resign(context.Context) error
	Leftover() (bool, error)
	Release(*pb.DataCopy) error
}

func (n *node) member(group string) member {
	if group == raftgroup.Keys {
		return n.keys
	}
	return n.databases
}

// nodeID returns the id on the host's current disk.
func (h *host) nodeID() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return fmt.Sprintf("%s.%d", h.name, h.disks)
}

// start starts a node on the host's disk.
func (h *host) start(ctx context.Context) (err error) {
	if err := os.MkdirAll(h.dir, 0o700); err != nil {
		return err
	}
	n := &node{}
	if n.keys, err = kv.New(h.config(raftgroup.Keys)); err != nil {
		return err
	}
	if n.databases, err = sql.New(h.config(raftgroup.Databases)); err != nil {
		return err
	}
	n.databases.Quota = func(string) int64 { return leaderQuota }
	n.queues = queue.New(n.databases, func() sql.Limits { return sql.Limits{Quota: leaderQuota, Patience: guestPatience} })
	n.ctx, n.end = context.WithCancel(ctx)
	for _, group := range groups {
		n.tasks.Go(func() {
			if err := n.member(group).Run(n.ctx); err != nil {
				h.sim.violate("run the %s on %s: %w", group, h.name, err)
			}
		})
		n.tasks.Go(func() { h.sim.announce(n.ctx, n.member(group)) })
		n.tasks.Go(func() {
			for retry.Pause(n.ctx, rand.N(40*second)) {
				_, _ = n.member(group).Verify(n.ctx, damage.Now) // it may fail during a fault
			}
		})
		n.tasks.Go(func() {
			for retry.Pause(n.ctx, rand.N(20*second)) {
				n.compact(group)
			}
		})
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.node = n
	return nil
}

func (h *host) config(group string) raftgroup.Config {
	id := h.nodeID()
	return raftgroup.Config{
		NodeID: id, Dir: filepath.Join(h.dir, group), TimingMultiplier: speed, Log: h.sim.log.With("node", id), Addr: addrOf,
		OpenStream: func() raftgroup.StreamLayer { return h.sim.net.listen(port{h.name, group}, id) },
		Event: func(kind string, details map[string]string) {
			h.sim.note("%s: %s %v", id, kind, details)
			h.mu.Lock()
			defer h.mu.Unlock()
			if kind == "data.lost" || !h.struck[group] {
				h.sim.violate("no fault of this round explains %s on %s: %v", kind, id, details)
			}
		},
	}
}

// compact takes a snapshot and shortens the log. The clients write too little to cause that.
func (n *node) compact(group string) {
	if s := n.keys.Current(); s != nil && group == raftgroup.Keys {
		_ = s.Wait(n.ctx, snapshot(s.Raft)) // it may fail during a fault
	}
	if s := n.databases.Current(); s != nil && group == raftgroup.Databases {
		_ = s.Wait(n.ctx, snapshot(s.Raft))
	}
}

func snapshot(r *raft.Raft) raft.Future {
	config := r.ReloadableConfig()
	config.TrailingLogs = rand.Uint64N(32)
	_ = r.ReloadConfig(config) // any number of entries is valid
	return r.Snapshot()
}

// use calls f with the running node, and a context that ends with that node. It returns errDown if
// there is none.
func (h *host) use(ctx context.Context, f func(context.Context, *node) error) error {
	h.mu.Lock()
	n := h.node
	if n == nil {
		h.mu.Unlock()
		return errDown
	}
	n.tasks.Add(1)
	h.mu.Unlock()
	defer n.tasks.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	return f(ctx, n)
}

var errDown = errors.New("the host is down")

// leads reports whether the host takes itself for the leader of a group.
func (h *host) leads(group string) (self bool) {
	h.mu.Lock()
	n := h.node
	h.mu.Unlock()
	if n != nil {
		_, self = n.member(group).Leader()
	}
	return self
}

// resign hands both leaderships over.
func (h *host) resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*second)
	defer cancel()
	var both sync.WaitGroup
	for _, group := range groups {
		both.Go(func() { // a node also stops if that fails
			_ = h.use(ctx, func(ctx context.Context, n *node) error { return n.member(group).Resign(ctx) })
		})
	}
	both.Wait()
}

// kill ends the node. Its marks stay as they were, since a killed process can't update them.
func (h *host) kill() error {
	h.sim.net.unplug(h.name)
	marks := map[string][]byte{}
	for _, group := range groups {
		path := filepath.Join(h.dir, group+".mark")
		if content, err := os.ReadFile(path); err == nil {
			marks[path] = content
		}
	}
	err := h.halt()
	for path, content := range marks {
		err = errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	return err
}

// halt ends the node, if one runs, without handing anything over.
func (h *host) halt() error {
	h.mu.Lock()
	n := h.node
	h.node = nil
	h.mu.Unlock()
	if n == nil {
		return nil
	}
	h.sim.net.unplug(h.name)
	n.end()
	n.tasks.Wait()
	n.queues.Close()
	return errors.Join(n.keys.Close(), n.databases.Close())
}

// replaceDisk gives a host that is down an empty disk, and so a new node id.
func (h *host) replaceDisk() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks++
	return os.RemoveAll(h.dir)
}

// expectDamage sets whether the host may report damage in its copy of a group.
func (h *host) expectDamage(group string, expected bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.struck[group] = expected
}
