package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// Bytes returns how much room a new voter needs for the contents that this node's last pass found.
// It reports whether there has been a pass.
func (e *Engine) Bytes() (_ int64, counted bool) {
	if r := e.keeper.report(); r != nil {
		return r.notInS3, true
	}
	return 0, false
}

// Complete returns an error unless this node or S3 has each content, also those of the history.
// A content of the history may be missing if the holders and the given former ones lack it, too.
func (e *Engine) Complete(ctx context.Context, formerIDs ...string) error {
	if !e.holds() || e.keeper.report() == nil {
		return errors.New("it is fetching the contents of blobs")
	}
	r, err := e.keeper.pass(ctx)
	switch {
	case err != nil:
		return err
	case r.unfetched.count+r.lost.count > 0:
		return fmt.Errorf("it lacks %s", blobs(r.unfetched.count+r.lost.count))
	case r.borrows:
		return errors.New("contents of blobs are being copied from a former folder in S3")
	case r.formerLeft:
		return errors.New("it is fetching the contents of deleted blobs")
	}
	if err := e.keeper.fetchUnfound(ctx, r, formerIDs...); err != nil {
		return fmt.Errorf("it has failed to fetch the contents of deleted blobs: %w", err)
	}
	return nil
}

// Leftover reports whether this node has contents although it should have none.
func (e *Engine) Leftover() (bool, error) {
	if len(e.holders()) == 0 || e.holds() {
		return false, nil
	}
	err := e.contents.Each(func(content.Hash) error { return errEnough })
	if errors.Is(err, errEnough) {
		return true, nil
	}
	return err != nil, err
}

// Release deletes this node's contents if confirm, which makes sure that the voters have them,
// succeeds. A content that arrives meanwhile stays, because its upload may count on this copy.
func (e *Engine) Release(ctx context.Context, confirm func() error) error {
	sweep := e.contents.BeginSweep()
	defer sweep.End()
	if err := confirm(); err != nil {
		return err
	}
	if err := e.keeper.turn.take(ctx); err != nil {
		return err
	}
	defer e.keeper.turn.give()
	e.keeper.setReport(nil) // so the node isn't ready before its next pass
	e.cfg.Spare(0)          // tells the disk's budget that the history is gone
	return e.contents.Each(func(hash content.Hash) error {
		if e.holds() {
			return errors.New("this node holds blobs again")
		}
		_, err := sweep.Delete(hash)
		return errors.Join(err, ctx.Err())
	})
}
