package data

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

const (
	// leaderQuota is the size that leaders allow. Holders take the quota for larger.
	leaderQuota = 1 << 20
	// guestPatience is the timeout of the provider.
	guestPatience = 5 * second
)

// guest is a connection to the ledger from one node. Like package provider, it chooses the place of
// each statement outside of a transaction, and repeats calls on the leader.
type guest struct {
	sim     *sim
	node    *node
	process bool
	fence   sql.Fence
	early   *earlyProcess // nil unless it commits early

	untold []func() error // see tell

	conn     *sql.Conn // nil while it has neither a transaction nor state
	borrows  bool
	state    capability.SQLState
	borrowed bool // the last statement was answered on a holder
}

// errNotHere is the error for a transaction on a follower without a loan.
var errNotHere = capability.Errorf(capability.Unavailable, "the simulation has no connections to other nodes")

func (g *guest) close() {
	if g.conn != nil {
		g.conn.Close()
		g.conn = nil
	}
}

func (g *guest) do(ctx context.Context, text string, args ...int64) (capability.Result, error) {
	s := capability.Statement{Text: text}
	for _, arg := range args {
		s.Args = s.Args.Append(integer(arg))
	}
	return g.run(ctx, s)
}

// run runs a statement. After an error, it has committed nothing, unless ctx has ended or the
// status is Timeout.
func (g *guest) run(ctx context.Context, s capability.Statement) (r capability.Result, err error) {
	group, call, bound := g.node.databases, newCall(), g.conn != nil
	limits := sql.Limits{Quota: leaderQuota, Patience: guestPatience, Fence: g.fence}
	if s.State, g.borrowed = &g.state, false; !bound {
		g.connect(s)
	}
	if g.early != nil && (g.conn == nil || !g.conn.Sees(g.early.commits)) {
		if err := g.early.pass(ctx); err != nil {
			return r, err
		}
	}
	if g.conn == nil {
		if r, err = group.Read(ctx, capability.TypeSQL, ledgerName, s, limits); !errors.Is(err, sql.ErrElsewhere) {
			return r, err
		}
	} else {
		if r, err = g.attempt(ctx, *call, s, limits); !errors.Is(err, sql.ErrAgain) || bound && !hasStatus(err, capability.Timeout) {
			return r, err
		}
		call.Attempt, call.OnlyAsk = 1, bound
		if g.early.pass(ctx) != nil {
			return r, capability.Errorf(capability.Timeout, "the call was not repeated")
		}
	}
	return g.sim.runOnLeader(ctx, call, s, limits)
}

// runOnLeader runs a statement on the ledger, and repeats it until a leader answers.
func (s *sim) runOnLeader(
	ctx context.Context, call *sql.Call, st capability.Statement, l sql.Limits,
) (r capability.Result, err error) {
	err = s.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) (err error) {
		conn := n.databases.Connect(capability.TypeSQL, ledgerName)
		defer conn.Close()
		r, _, err = conn.Run(ctx, *call, st, l)
		call.Attempt++
		return againIf(ctx, errors.Is(err, sql.ErrAgain), err)
	})
	if err == nil && r.InTransaction {
		err = errNotHere
	}
	return r, err
}

func (g *guest) connect(s capability.Statement) {
	group := g.node.databases
	if _, self := group.Leader(); self {
		g.conn, g.borrows = group.Connect(capability.TypeSQL, ledgerName), false
	} else if g.process {
		g.conn, g.borrows = group.ConnectHere(capability.TypeSQL, ledgerName, s, g.fence), true
	}
}

func (g *guest) attempt(ctx context.Context, call sql.Call, s capability.Statement, l sql.Limits) (capability.Result, error) {
	if g.borrows {
		l.Quota = capability.DefaultDatabaseQuota
	}
	if g.early != nil {
		l.Early, l.Redo = g.early.commits, g.early.redo
	}
	r, hasState, err := g.conn.Run(ctx, call, s, l)
	if g.borrowed = g.borrows && err == nil; !r.InTransaction && !hasState {
		g.close()
	}
	return r, err
}
