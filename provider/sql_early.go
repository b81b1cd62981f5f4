package provider

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// runOnLink makes an attempt on the open link. A statement of a process with early commits may go
// on at once only on the copy that has them. Anywhere else, it could miss them or tell of them.
func (c *sqlConn) runOnLink(ctx context.Context, e *entry, call replica.Call, s capability.Statement) answer {
	if s.Gate == nil {
		return c.link.run(ctx, e, call, s)
	}
	local, isLocal := c.link.(replicaLink)
	early, _ := s.Gate.Commits.(*replica.EarlyCommits)
	if !isLocal || early == nil || !local.Sees(early) {
		if err := s.Gate.Pass(ctx); err != nil {
			// The first attempt leaves the connection as it is. A repetition has lost it already.
			same := capability.Result{InTransaction: c.inTransaction}
			return answer{Result: same, hasState: c.hasState, err: capability.FromError(err), again: call.Attempt > 0}
		}
	}
	if !isLocal {
		return c.link.run(ctx, e, call, s)
	}
	local.early, local.redo = early, c.redo()
	return local.run(ctx, e, call, s)
}

// redo returns a function that runs a statement on a new connection. It outlasts this connection.
func (c *sqlConn) redo() replica.Redo {
	host, call, name, own := c.host, c.call, c.name, c.own
	return func(ctx context.Context, s capability.Statement) error {
		conn := &sqlConn{host: host, call: call, name: name, own: own}
		defer conn.Close()
		_, err := conn.Run(ctx, s)
		return err
	}
}

// gatedFunctions returns the functions for a statement. While it runs, the process may commit early
// to another database, and tell of that in a value that the statement then commits.
func (c *sqlConn) gatedFunctions(e *entry, s capability.Statement) capability.Functions {
	functions, gate, call := s.Functions, s.Gate, s.Functions.Call
	if gate == nil || call == nil || !mayCommit(s, c.inTransaction, e.def.Settings.Backend.Dialect()) {
		return functions
	}
	before := gate.Commits.Unstored()
	functions.Call = func(ctx context.Context, args capability.Values) (capability.Values, error) {
		result, err := call(ctx, args)
		if err == nil && gate.Commits.Unstored() > before {
			err = gate.Pass(ctx)
		}
		return result, err
	}
	return functions
}
