package external

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// conn is a guest's connection. It implements [capability.SQLConn].
type conn struct {
	server   *Server
	database string

	mu   sync.Mutex // held during a statement; guards all below
	link *link      // nil before the first statement, and after a failure
	app  string     // that holds the place of the link
	// canceled is set once a statement was canceled. The request may arrive late, so the link must not
	// serve another guest.
	canceled bool
	doubt    bool        // a write was refused, and it is still unknown whether the server is read-only
	unwatch  func() bool // keeps the end of the server from closing the connection
}

// Run implements [capability.SQLConn].
func (c *conn) Run(ctx context.Context, st capability.Statement) (capability.Result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer context.AfterFunc(c.server.life, func() { stop(errStopped) })()
	c.mu.Lock()
	defer c.mu.Unlock()
	out := &result{overflow: stop, borrow: func(bytes int64) error { return ram.Borrow(ctx, bytes) }}
	err := c.prepare(ctx, st)
	if err == nil {
		err = c.run(ctx, st, out)
	}
	if err != nil {
		out.Result = capability.Result{}
	}
	out.InTransaction = c.link != nil && c.link.inTransaction()
	return out.Result, err
}

// prepare makes sure that the connection has a working link. Nothing has run if it fails.
func (c *conn) prepare(ctx context.Context, st capability.Statement) (err error) {
	switch {
	case c.server.life.Err() != nil:
		c.release()
		return errStopped
	case slices.ContainsFunc(st.Names, func(name string) bool { return name != "" }):
		return capability.Errorf(capability.InvalidRequest,
			"the server has no named parameters; pass the arguments in order, for $1, $2 in PostgreSQL or ? in MySQL")
	case c.link == nil:
		c.app = share.AppIn(ctx)
		if c.link, err = c.server.borrow(ctx, c.app, c.database, !st.ReadOnly); err == nil {
			c.unwatch = context.AfterFunc(c.server.life, c.Close)
		}
	case c.link.hasNews():
		// A new link would run the statement without the guest's transaction, role and locks.
		if err := c.link.within(c.server.timeout, c.link.ping); err != nil {
			c.release()
			return capability.Errorf(capability.Unavailable,
				"%s has closed the connection before the statement; its transaction and settings are lost: %s",
				c.server.backend, oneLine(err))
		}
	case c.doubt && !c.link.inTransaction() && c.isRefusal():
		if moved := c.move(ctx); moved != nil {
			return moved
		}
	}
	// Past a deadline, err says more, and Timeout would suggest that something may have run.
	if ctx.Err() != nil && (err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded)) {
		return capability.FromError(context.Cause(ctx))
	}
	return err
}

func (c *conn) run(ctx context.Context, st capability.Statement, out *result) error {
	l := c.link
	before := l.inTransaction()
	done, interrupted := make(chan struct{}), make(chan struct{})
	unwatch := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		l.interrupt(done)
	})
	err := l.run(st, out)
	close(done)
	if !unwatch() {
		<-interrupted
		c.canceled = true
	}
	if err == nil && out.tooLarge == nil && !l.broken() {
		return nil
	}
	cause := context.Cause(ctx)
	commits := !out.unsent && mayCommit(c.server.Dialect(), st, before)
	var e *capability.Error
	switch {
	case l.broken():
		c.release()
		return c.server.lost(cause, err, commits, before)
	case out.tooLarge != nil && err == nil && commits && !before && !l.inTransaction():
		return capability.Errorf(capability.Exhausted,
			"%w; if the statement has changed something, that is committed", out.tooLarge)
	case out.tooLarge != nil:
		e = out.tooLarge
	default:
		e = c.refused(ctx, st, rejected(cause, err, st.ReadOnly))
	}
	if out.committed {
		return afterCommit(c.server.Dialect(), e)
	}
	return e
}

// Close implements [capability.SQLConn].
func (c *conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.release()
}

// release returns the link to the pool, or closes it.
func (c *conn) release() {
	l := c.link
	if l == nil {
		return
	}
	c.unwatch()
	clean := !l.broken() && c.server.life.Err() == nil && l.within(c.server.timeout, l.reset) == nil
	if !clean || c.canceled {
		l.close()
		l = nil
	}
	c.link, c.canceled, c.doubt = nil, false, false
	c.server.pool.release(c.app, l)
}
