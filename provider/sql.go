package provider

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/store/sql/external"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// A connection chooses its node for each statement, so local and remote are alike.
var _ = register(capability.TypeSQL, driver{
	open:   Engines.sqlServer,
	local:  func(h *Host, e *entry, c capability.Call) (any, error) { return databases{h, e, c}, nil },
	remote: func(r remote) any { return databases{r.host, r.entry, r.call} },
})

func (e Engines) sqlServer(_ context.Context, d Definition) (Engine, error) {
	server, err := external.New(d.Settings)
	if err != nil {
		return Engine{}, err
	}
	return Engine{Calls: server, Check: server.Check, Close: func() error { server.Close(); return nil }}, nil
}

// databases is a provider of type sql for one instance.
type databases struct {
	host *Host
	*entry
	call capability.Call
}

// Dialect implements [capability.SQL].
func (d databases) Dialect() capability.Dialect { return d.def.Settings.Backend.Dialect() }

// Connect implements [capability.SQL].
func (d databases) Connect(name string, own bool) capability.SQLConn {
	return &sqlConn{host: d.host, call: d.call, name: name, own: own}
}

// sqlConn is a guest's connection to a database. It follows the provider from node to node, and
// repeats a statement if that is safe.
type sqlConn struct {
	host *Host
	call capability.Call
	name string
	own  bool

	link                    link // nil until it is needed
	borrows                 bool // the link is on this follower
	replicated              bool // the provider has replicated databases
	inTransaction, hasState bool
	state                   capability.SQLState // for statements that bring none
	tried                   int                 // links that have failed, to take the nodes in turns

	repeated replica.Call // the last attempt of a repeated sequence in this transaction
}

// link is a connection on one node.
type link interface {
	run(ctx context.Context, e *entry, call replica.Call, s capability.Statement) answer
	close()
}

// answer is the outcome of an attempt.
type answer struct {
	capability.Result

	hasState bool
	err      *capability.Error
	// again is set if the link has ended. With the status Timeout, the attempt may have committed.
	again  bool
	leader string // of the replicated databases, if the node has named another
}

// Close implements [capability.SQLConn].
func (c *sqlConn) Close() {
	if c.link != nil {
		c.link.close()
		c.link, c.borrows = nil, false
	}
}

// Run implements [capability.SQLConn].
func (c *sqlConn) Run(ctx context.Context, s capability.Statement) (capability.Result, error) {
	if s.Grant != nil {
		c.call.Grant = s.Grant
	}
	if s.State == nil {
		s.State = &c.state
	}
	e, err := c.host.find(c.call, capability.TypeSQL)
	if err != nil {
		c.Close()
		c.inTransaction, c.hasState = false, false
		return capability.Result{}, err
	}
	s.Spool = c.host.cfg.Spools.For(&s, c.call.Caller.Database(), e.def.Settings.DatabaseQuota)
	r, err := c.run(ctx, e, s)
	r.Settle(s.Spool, err == nil)
	return r, err
}

func (c *sqlConn) run(ctx context.Context, e *entry, s capability.Statement) (capability.Result, error) {
	c.replicated = e.databases
	c.moveHere(e, s)
	defer c.leaveHere()
	s.Functions = c.gatedFunctions(e, s)
	if r, err := c.read(ctx, e, s); !errors.Is(err, replica.ErrElsewhere) {
		return r, err
	}
	call := c.nextCall(s)
	a := c.attempt(ctx, e, call, s, "")
	if a.again {
		a = c.repeat(ctx, e, call, s, a)
	}
	c.inTransaction, c.hasState = a.InTransaction, a.hasState
	if a.err != nil {
		return a.Result, a.err
	}
	return a.Result, nil
}

// read runs a statement on this node's copy if it is a follower's, and needs nothing of the link.
func (c *sqlConn) read(ctx context.Context, e *entry, s capability.Statement) (capability.Result, error) {
	group := c.host.cfg.Databases
	if !e.databases || group == nil || c.borrows || c.inTransaction || c.hasState || s.Operation != capability.PlainSQL {
		return capability.Result{}, replica.ErrElsewhere
	}
	if _, self := group.Leader(); self {
		return capability.Result{}, replica.ErrElsewhere
	}
	if err := s.Gate.Pass(ctx); err != nil {
		return capability.Result{}, err
	}
	return group.Read(ctx, e.def.ID, c.name, s, limitsOf(e, c.call.Caller.Database()))
}

func limitsOf(e *entry, owner string) replica.Limits {
	s := &e.def.Settings
	return replica.Limits{Quota: s.DatabaseQuota, Patience: s.Timeout, Owner: owner, MaxDatabases: s.MaxDatabases}
}

// ObjectLimits returns the limits for the databases of an app's Durable Objects, or an error if the
// default provider can't store them.
func (h *Host) ObjectLimits(app string) (replica.Limits, error) {
	e, err := h.find(capability.Call{Grant: defaultDatabases}, capability.TypeSQL)
	if err != nil {
		return replica.Limits{}, err
	}
	if !e.databases {
		return replica.Limits{}, capability.Errorf(capability.InvalidRequest, "objects need the backend raft: for the provider sql")
	}
	limits := limitsOf(e, app)
	limits.Spools = h.cfg.Spools
	return limits, nil
}

var defaultDatabases = &capability.Grant{CapabilityId: capability.TypeSQL}

func newCall() replica.Call {
	call := replica.Call{Began: time.Now()}
	rand.Read(call.ID[:])
	return call
}

func (c *sqlConn) attempt(ctx context.Context, e *entry, call replica.Call, s capability.Statement, leader string) answer {
	if c.link == nil {
		var err error
		if c.link, err = c.open(e, leader); err != nil {
			return answer{err: capability.FromError(err), again: e.databases || e.here == nil}
		}
	}
	if call.Attempt > 0 && s.ThenCommits() {
		c.repeated = call
	}
	a := c.runOnLink(ctx, e, call, s)
	if a.again {
		c.Close()
		c.tried++
	}
	return a
}

// repeat finishes a call whose link has ended. It runs the statement again if that needs nothing of
// the old link. The replicated databases recognize it if it was committed; with others, that stays
// unknown.
func (c *sqlConn) repeat(ctx context.Context, e *entry, call replica.Call, s capability.Statement, last answer) answer {
	call.OnlyAsk = c.inTransaction || c.hasState
	unsure := false
	for deadline := time.Now().Add(e.def.Settings.Timeout); ; {
		unsure = unsure || last.err.Status == capability.Timeout && mayCommit(s, c.inTransaction, e.def.Settings.Backend.Dialect())
		if unsure && !e.databases || !unsure && call.OnlyAsk || time.Now().After(deadline) || ctx.Err() != nil {
			return answer{err: c.failure(ctx, last.err, unsure)}
		}
		if call.Attempt > 0 && (last.leader == "" || call.Attempt%4 == 0) { // nodes may name each other
			if !retry.Pause(ctx, raftgroup.RetryDelay) {
				continue
			}
		}
		if retry.Pass(ctx) != nil {
			return answer{err: c.failure(ctx, last.err, unsure)}
		}
		now, err := c.host.find(c.call, capability.TypeSQL)
		if err != nil || now.databases != e.databases {
			return answer{err: c.failure(ctx, last.err, unsure)}
		}
		call.Attempt++
		last = c.attempt(ctx, now, call, s, last.leader)
		switch {
		case last.again:
		case last.err != nil && unsure && (ctx.Err() != nil || isRefusal(last.err)):
			return answer{Result: last.Result, hasState: last.hasState, err: c.failure(ctx, last.err, true)}
		case last.err != nil && call.OnlyAsk && last.err.Status == capability.Conflict:
			return answer{err: c.failure(ctx, last.err, false)}
		case c.hasState: // the next statement reports that the state is lost
			c.Close()
			c.link, last.hasState = lostLink{}, true
			return last
		default:
			return last
		}
	}
}

// isRefusal reports whether a node may have refused a call without looking for an earlier attempt.
func isRefusal(e *capability.Error) bool {
	return e.Status == capability.PermissionDenied || e.Status == capability.UnknownGrant
}

// failure returns the error for a call that couldn't be finished.
func (c *sqlConn) failure(ctx context.Context, last *capability.Error, unsure bool) *capability.Error {
	cause := strings.TrimPrefix(last.Message, capability.UnknownOutcome)
	state := "settings and temporary tables"
	if c.replicated { // this node has the settings
		state = "temporary tables"
	}
	switch {
	case unsure && c.hasState:
		return capability.Errorf(capability.Timeout, "%s%s; the connection has lost its %s", capability.UnknownOutcome, cause, state)
	case unsure:
		return capability.Errorf(capability.Timeout, "%s%s", capability.UnknownOutcome, cause)
	case ctx.Err() != nil && c.hasState:
		return capability.Errorf(capability.FromError(ctx.Err()).Status,
			"%w; the connection has lost its %s", capability.FromError(ctx.Err()), state)
	case ctx.Err() != nil:
		return capability.FromError(ctx.Err())
	case c.hasState:
		return capability.Errorf(capability.Unavailable,
			"the connection has lost its transaction and its %s, and the statement had no effect: %s", state, cause)
	case c.inTransaction:
		return capability.Errorf(capability.Unavailable, "the transaction was rolled back; try it again: %s", cause)
	}
	return capability.Errorf(capability.Unavailable, "the statement had no effect: %s", cause)
}

// mayCommit reports whether a statement could commit changes. A query can call functions that
// write, except in SQLite.
func mayCommit(s capability.Statement, inTransaction bool, dialect capability.Dialect) bool {
	word, rest := capability.Keyword(s.Text)
	switch {
	case s.ReadOnly:
		return false
	case sequenceMayCommit(s, inTransaction), strings.Contains(strings.TrimRight(rest, "; \t\r\n"), ";"):
		return true
	case inTransaction:
		return dialect == capability.MySQL && dialect.MayCommit(s.Text) ||
			!slices.Contains([]string{"SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "ROLLBACK"}, word)
	}
	return word != "BEGIN" && (word != "SELECT" || dialect != capability.SQLite)
}

// open returns a link on this node if it serves the provider, otherwise on another.
func (c *sqlConn) open(e *entry, leader string) (link, error) {
	if l, err := c.host.localLink(e, c.call, c.name); l != nil || err != nil {
		return l, err
	}
	if e.databases && leader == "" {
		leader = c.host.databasesLeader.Likely()
	}
	others := c.host.remote(e, c.call)
	peers := slices.DeleteFunc(others.peers(leader), func(p peer) bool { return p.id == c.host.cfg.NodeID })
	if len(peers) == 0 {
		return nil, capability.Errorf(capability.Unavailable, "no reachable node serves provider %q", e.def.ID)
	}
	to := peers[0]
	if to.id != leader {
		to = peers[c.tried%len(peers)]
	}
	return &streamLink{conn: c, to: to, dialect: e.def.Settings.Backend.Dialect()}, nil
}

// localLink returns a link if this node serves the provider, otherwise nil.
func (h *Host) localLink(e *entry, call capability.Call, name string) (link, error) {
	caller, own := call.Caller, call.Caller.Database()
	switch {
	case e.databases && h.cfg.Databases != nil:
		if _, self := h.cfg.Databases.Leader(); self {
			conn := h.cfg.Databases.Connect(e.def.ID, name)
			return replicaLink{
				Conn: conn, owner: own, fence: fenceOf(caller), keepsVolume: call.KeepsVolume(name), volumeRoom: h.cfg.VolumeRoom,
			}, nil
		}
	case e.here != nil:
		<-e.here.tried
		engine, err := e.serving()
		if err != nil {
			return nil, err
		}
		return engineLink{engine.Calls.(capability.SQL).Connect(name, name == own), e.here, own, h.rowsAccount(own)}, nil
	}
	return nil, nil
}

var errChanged = capability.Errorf(capability.Unavailable, "the provider was changed")

// replicaLink is a connection to a replicated database on this node.
type replicaLink struct {
	*replica.Conn

	owner string
	fence replica.Fence
	// These are set for one statement of a process that commits early.
	early *replica.EarlyCommits
	redo  replica.Redo

	keepsVolume bool
	volumeRoom  func() (forRows, forBlobs int64)
}

func (l replicaLink) run(ctx context.Context, e *entry, call replica.Call, s capability.Statement) answer {
	if !e.databases {
		return answer{err: errChanged, again: true}
	}
	limits := limitsOf(e, l.owner)
	limits.Fence, limits.Early, limits.Redo = l.fence, l.early, l.redo
	if l.keepsVolume {
		limits.Quota, limits.Volume = capability.VolumeQuota, true
		if s.Operation == capability.AskVolumeRoom && l.volumeRoom != nil {
			s.AnswerVolumeRoom(l.volumeRoom())
		}
	}
	r, hasState, err := l.Run(ctx, call, s, limits)
	return answer{Result: r, hasState: hasState, err: capability.FromError(err), again: errors.Is(err, replica.ErrAgain)}
}

func (l replicaLink) close() { l.Close() }

// engineLink is a connection to a server, from this node.
type engineLink struct {
	capability.SQLConn

	runner *runner
	app    string
	rows   *ram.Account
}

func (l engineLink) run(ctx context.Context, e *entry, _ replica.Call, s capability.Statement) answer {
	if e.here != l.runner {
		return answer{err: errChanged, again: true}
	}
	loan := l.rows.Lend(share.WithApp(ctx, l.app))
	defer loan.Keep(0)
	r, err := l.Run(loan, s)
	return answer{Result: r, err: capability.FromError(err), hasState: true} // the server doesn't tell
}

func (l engineLink) close() { l.Close() }

// lostLink stands for a link that has ended without the guest knowing.
type lostLink struct{}

func (lostLink) run(context.Context, *entry, replica.Call, capability.Statement) answer {
	return answer{err: capability.Errorf(capability.Unavailable, "the node that served it was lost"), again: true}
}

func (lostLink) close() {}
