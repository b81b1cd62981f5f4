package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// incoming is a file that a connection has received in part.
type incoming struct {
	*pages.Changes

	epoch, transactions uint64 // of the database when the first part arrived
}

var (
	errLoadOrder = capability.Errorf(capability.InvalidRequest, "the parts of the file are not in order")
	errLoadLate  = capability.Errorf(capability.Conflict, "another program has written to the database during the copy")
)

// load runs [capability.LoadFile].
func (c *Conn) load(ctx context.Context, s capability.Statement) (err error) {
	defer func() {
		if err != nil {
			c.dropIncoming()
		}
	}()
	args := slices.Collect(s.Args.All())
	switch {
	case s.ReadOnly:
		return errReadOnly
	case len(args) != 2, c.sql.Conn != nil, c.db.holder != nil:
		return errLoadOrder
	}
	at, part, ends := args[0].Int, args[1].Bytes, args[1].Kind == capability.Null
	if at == 0 && !ends {
		c.dropIncoming()
		c.incoming = &incoming{pages.NewChanges(nil, c.db.seat.State.dir), c.db.file.State().Epoch, c.db.tip().transactions}
		if err := c.db.newest().wait(ctx); err != nil { // the caller can then read all that it will replace
			return err
		}
	}
	switch {
	case c.incoming == nil || c.incoming.Size() != at:
		return errLoadOrder
	case ends:
		return c.commitIncoming(ctx)
	case len(part) == 0:
		return nil
	case at+int64(len(part)) > c.txn.limits.Quota:
		return quotaError(c.key, c.txn.limits.Quota)
	}
	_, err = c.incoming.WriteAt(part, at)
	return cmp.Or(err, c.group.Full())
}

func (c *Conn) commitIncoming(ctx context.Context) (err error) {
	d, file := c.db, c.incoming
	began := time.Now()
	err = file.complete(ctx, d.pool, checking{&c.txn})
	if c.computed += time.Since(began); err != nil {
		return err
	}
	if err := d.takeTurn(ctx, adminClaim); err != nil {
		return err
	}
	switch {
	case d.file.State().Epoch != file.epoch: // a delayed attempt must not undo what has followed its repetition
		err = errReplaced
	case d.tip().transactions != file.transactions:
		err = errLoadLate
	case file.Size() > 0:
		err = d.mayCreate(c.txn.limits)
	}
	if err = cmp.Or(err, c.txn.checkFence()); err != nil || file.Size() == 0 && d.tip().size == 0 {
		d.endTurn()
		c.dropIncoming()
		return err
	}
	c.incoming = nil
	_, err = d.replaceInTurn(ctx, &Replacement{Owner: c.txn.limits.Owner}, file.Changes)
	return err
}

// complete turns off the file's write-ahead log, and checks the file. That may take twelve times
// the provider's timeout, and a second for each mebibyte.
func (in *incoming) complete(ctx context.Context, p *pool, l sqlite.Limiter) error {
	if in.Size() == 0 {
		return nil
	}
	if _, err := in.WriteAt([]byte{1, 1}, fileVersions); err != nil {
		return err
	}
	mebibytes := in.Size() >> 20
	limit := 12*l.Patience() + time.Duration(mebibytes)*time.Second
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := sqlite.CheckWithin(within, in, p.dir, p.budget, l)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case within.Err() != nil:
		return capability.Errorf(capability.Exhausted, "checking the file takes over %s; load it with `wasmatrix volume put`", limit)
	case err == nil, capability.FromError(err).Status == capability.Exhausted:
		return err
	}
	return capability.Errorf(capability.InvalidRequest, "the file is damaged: %w", err)
}

// checking limits the check of a file, which never uses the reserve of the disks.
type checking struct{ *transaction }

func (c checking) Spill(size int64) error {
	return cmp.Or(spillQuota(size, c.limits.Quota), c.conn.group.maySpill(size))
}

func (c *Conn) dropIncoming() {
	if c.incoming != nil {
		_ = c.incoming.Close() // nothing in it is needed
		c.incoming = nil
	}
}
