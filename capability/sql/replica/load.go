package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
	"github.com/wasmatrix/wasmatrix/capability/sql/sqlite"
)

// incoming is a file that a connection has received in part.
type incoming struct {
	*pages.Changes

	epoch uint64 // of the database when the first part arrived
}

var errLoadOrder = capability.Errorf(capability.InvalidRequest, "the parts of the file are not in order")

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
		c.incoming = &incoming{pages.NewChanges(nil, c.db.seat.State.dir), c.db.file.State().Epoch}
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
	if file.Size() > 0 {
		if _, err := file.WriteAt([]byte{1, 1}, fileVersions); err != nil {
			return err
		}
		began := time.Now()
		err := sqlite.Check(ctx, file, d.seat.State.dir)
		if c.computed += time.Since(began); err != nil {
			return cmp.Or[error](ctx.Err(), capability.Errorf(capability.InvalidRequest, "the file is damaged: %w", err))
		}
	}
	if err := d.takeTurn(ctx, adminClaim); err != nil {
		return err
	}
	if d.file.State().Epoch != file.epoch { // a delayed attempt must not undo what has followed its repetition
		err = errReplaced
	} else if file.Size() > 0 {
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

func (c *Conn) dropIncoming() {
	if c.incoming != nil {
		_ = c.incoming.Close() // nothing in it is needed
		c.incoming = nil
	}
}
