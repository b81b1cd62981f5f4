package replica

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// SandboxConfig configures a [Sandbox].
type SandboxConfig struct {
	// App has the databases that are taken at one entry of the log.
	App string
	// Account is the name that is charged for memory.
	Account string
	Memory  *ram.Budget // nil for no limit
	Dir     string      // for temporary files
	// Room is called before temporary files grow. Its error becomes that of the statement.
	Room func(bytes int64) error
	// Fault is told of a failure that the real database wouldn't have had, and returns the error for
	// the statement.
	Fault func(error) error
}

// Sandbox gives guests the replicated databases as they were at one moment. Their transactions stay
// on this node, and end with the sandbox. It uses nothing of the group but views, so it takes no
// turn from the real writers. It is safe for concurrent use.
type Sandbox struct {
	cfg    SandboxConfig
	group  *Group
	cores  sqlite.Cores
	memory *ram.Account // of the branches

	mu       sync.Mutex // guards the fields below, and the users of the branches
	views    map[key]pages.View
	branches map[key]*branch
	closed   bool
}

var errSandboxClosed = capability.Errorf(capability.Interrupted, "the sandbox of the databases was closed")

// Sandbox returns a sandbox with all transactions that were acknowledged before the call. It works
// on any replica, and copies nothing.
func (g *Group) Sandbox(ctx context.Context, cfg SandboxConfig) (*Sandbox, error) {
	s := &Sandbox{
		cfg: cfg, group: g, cores: sqlite.NewCores(1), branches: map[key]*branch{},
		memory: cfg.Memory.Open(ram.Use{App: cfg.Account, For: ram.Databases, Heap: true}),
	}
	var err error
	s.views, err = g.viewsOf(ctx, func(f *fsm) (own []*stored) {
		for _, db := range f.databases() {
			if s.isOwn(db.key) {
				own = append(own, db)
			}
		}
		return own
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// isOwn reports whether a database is taken when the sandbox opens. An app may have very many
// objects, and no transaction spans two of them.
func (s *Sandbox) isOwn(k key) bool { return fact.AppOf(k.name) == s.cfg.App && !k.isObject() }

// viewsOf returns views of the chosen databases after the same entry.
func (g *Group) viewsOf(ctx context.Context, choose func(*fsm) []*stored) (map[key]pages.View, error) {
	e, err := g.beginExport(ctx, nil)
	if err != nil {
		return nil, err
	}
	views := map[key]pages.View{}
	e.applying.Lock()
	for _, db := range choose(e.fsm) {
		views[db.key] = db.file.View()
		if why := db.file.Damage(); why != nil {
			err = fmt.Errorf("this node's copy of %s is damaged: %w", db.part(), why)
		}
	}
	if e.isOutdated() {
		err = errBehind
	}
	e.applying.Unlock()
	if err != nil {
		closeViews(views)
		return nil, err
	}
	return views, nil
}

func closeViews(views map[key]pages.View) {
	for _, view := range views {
		view.Close()
	}
	clear(views)
}

// Close frees everything. All connections must be closed.
func (s *Sandbox) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, b := range s.branches {
		b.pool.close()
		b.file.Close()
	}
	closeViews(s.views)
	s.memory.Close()
}

// open returns a database, which the caller must release.
func (s *Sandbox) open(ctx context.Context, k key) (*branch, error) {
	later, err := s.viewAtFirstUse(ctx, k)
	if err != nil {
		return nil, err
	}
	defer closeViews(later)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errSandboxClosed
	}
	if s.branches[k] == nil {
		maps.Copy(s.views, later)
		clear(later)
		s.branches[k] = s.newBranchLocked(k)
	}
	s.branches[k].users++
	return s.branches[k], nil
}

// viewAtFirstUse returns a view of a database if it exists, and the sandbox hasn't taken it yet.
func (s *Sandbox) viewAtFirstUse(ctx context.Context, k key) (views map[key]pages.View, err error) {
	s.mu.Lock()
	taken := s.branches[k] != nil || s.isOwn(k)
	s.mu.Unlock()
	if !taken {
		views, err = s.group.viewsOf(ctx, func(f *fsm) []*stored {
			if db := f.withFile(k); db != nil {
				return []*stored{db}
			}
			return nil
		})
	}
	switch {
	case err == nil:
		return views, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return nil, s.cfg.Fault(fmt.Errorf("open %s: %w", k.part(), err))
}

func (s *Sandbox) release(b *branch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.users--; b.users == 0 {
		b.pool.trim(0)
	}
}

// branch is a database in a sandbox.
type branch struct {
	key

	file  *pages.Branch
	pool  *pool
	users int

	turn        chan struct{} // full while somebody writes
	charged     int64         // bytes of the sandbox's memory; the turn guards it
	writer      atomic.Pointer[SandboxConn]
	urgent      atomic.Int32 // as in [database]
	lastPatient atomic.Uint64
}

func (s *Sandbox) newBranchLocked(k key) *branch {
	var base pages.Reader
	if view, exists := s.views[k]; exists {
		base = sandboxBase{view, k, s.cfg.Fault}
	}
	budget := sqlite.NewBudget(s.cores).ChargeTo(s.cfg.Memory, s.cfg.Account)
	budget.GiveWay(s.cfg.Fault)
	return &branch{
		key: k, file: pages.NewBranch(base, s.cfg.Dir), turn: make(chan struct{}, 1),
		pool: &pool{dir: s.cfg.Dir, budget: budget, busy: make(chan struct{}, maxBusy)},
	}
}

func (b *branch) currentWriter() (open uint64, evict func(time.Duration)) {
	writer := b.writer.Load()
	if writer == nil {
		return 0, nil
	}
	return writer.patient.Load(), writer.evict
}

// commit applies changes, and closes them. The caller has the turn.
func (s *Sandbox) commit(b *branch, changes *pages.Changes, replaces bool) error {
	defer changes.Close()
	if err := b.file.Apply(changes, replaces, s.cfg.Room); err != nil {
		return s.cfg.Fault(err)
	}
	held := b.file.Memory()
	s.memory.Add(held - b.charged)
	b.charged = held
	return nil
}

// sandboxBase is the real database below a branch. No guest is to blame if it can't be read.
type sandboxBase struct {
	pages.View

	of    key
	fault func(error) error
}

// ReadBlock implements [pages.Reader].
func (b sandboxBase) ReadBlock(n uint32, offset int, to []byte) error {
	if err := b.View.ReadBlock(n, offset, to); err != nil {
		return b.fault(fmt.Errorf("read %s: %w", b.of.part(), err))
	}
	return nil
}
