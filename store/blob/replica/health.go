package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostFindings is how many damaged blobs [Engine.Verify] names. It mends all.
const mostFindings = 1000

// Used reports whether this node's copy of the keys has had the name of a blob.
func (e *Engine) Used() bool { return e.cfg.Keys.BlobStamp() != 0 }

// Ready returns an error until this voter has fetched the contents that it has missed, as far as
// that is possible.
func (e *Engine) Ready() error {
	r, isNew := e.keeper.report(), time.Since(e.keeper.started) < e.scaled(firstPatience)
	if e.Used() && (r == nil || isNew && r.unfetched.count > 0) {
		return errors.New("it is fetching the contents that it has missed")
	}
	return nil
}

// Warnings returns what an operator should do about this node's contents.
func (e *Engine) Warnings() (all []string) {
	r, self := e.keeper.report(), e.cfg.Node(e.cfg.NodeID).Name
	if all = e.mover.warnings(); r == nil {
		return all
	}
	if r.lost.count > 0 {
		all = append(all, fmt.Sprintf("%s finds no good copy of %s: `wasmatrix operator verify` names them; "+
			"fetch them from a backup with `wasmatrix operator repair`, store them again, or delete them", self, blobs(r.lost.count)))
	}
	if r.unfetched.count > 0 {
		all = append(all, fmt.Sprintf("%s lacks %s, and can't fetch them: `wasmatrix operator verify` says why",
			self, blobs(r.unfetched.count)))
	}
	return all
}

func blobs(n int) string {
	if n == 1 {
		return "1 blob"
	}
	return fmt.Sprintf("%d blobs", n)
}

// Gather returns when all live holders have fetched the contents that they lack. After that, a
// former voter is no longer needed.
func (e *Engine) Gather(ctx context.Context) error {
	if !e.Used() {
		return nil
	}
	var asked errgroup.Group
	for _, h := range e.holders() {
		if !h.Alive {
			continue
		}
		asked.Go(func() error {
			client, err := e.client(h.Node)
			if err == nil {
				_, err = client.FetchBlobContents(ctx, &pb.FetchBlobContentsRequest{})
			}
			if err != nil {
				return fmt.Errorf("node %s has not got all blobs yet: %w", h.Name, err)
			}
			return nil
		})
	}
	return asked.Wait()
}

// Verify reads all contents of this node, and mends those that are damaged or missing. It returns
// the blobs that were damaged, or are still missing. A voter may have missed an upload, so a copy
// that could be fetched is no damage. The leader also checks that S3 has its objects.
func (e *Engine) Verify(ctx context.Context, pace damage.Pace) (found []damage.Finding, _ error) {
	unaudited := e.audit(ctx)
	view, err := e.cfg.Keys.View(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the names of blobs: %w", err)
	}
	defer view.Close()
	stored, err := e.keeper.list(ctx, view, &report{})
	if err != nil {
		return nil, err
	}
	err = eachName(ctx, view, func(name named) error {
		if name.GetCurrent() == nil {
			return nil
		}
		if has := stored.of(name.hash()); has.is(handled) || has == inS3 {
			return nil
		} else if has == inS3|borrowed {
			if unaudited == nil {
				unaudited = e.verifyBorrowed(ctx, name)
			}
			return nil
		}
		f, err := e.verifyBlob(ctx, name, pace)
		if f == nil || f.State == damage.Healed {
			stored.set(markOf(name.hash()), handled)
		}
		if f != nil && len(found) < mostFindings {
			found = append(found, *f)
		}
		return err
	})
	return found, cmp.Or(err, unaudited)
}

func (e *Engine) verifyBorrowed(ctx context.Context, name named) error {
	o, err := e.openObject(ctx, name.hash(), s3Patience, false)
	if err != nil {
		return fmt.Errorf("%s has not been copied from a former folder in S3, and can't be read there: %w", name, err)
	}
	return o.Close()
}

func (e *Engine) verifyBlob(ctx context.Context, name named, pace damage.Pace) (finding *damage.Finding, _ error) {
	file, cause := e.contents.Open(name.hash(), name.GetCurrent().GetSizeBytes())
	if cause == nil {
		cause = errors.Join(file.Verify(ctx, pace), file.Close())
	}
	missing := errors.Is(cause, fs.ErrNotExist)
	if !missing && !damage.Is(cause) {
		return nil, cause
	}
	if !missing {
		e.keeper.suspect(name.hash(), cause)
	}
	switch err := e.keeper.mend(ctx, name); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, errNoCopy):
		finding = &damage.Finding{Part: name.String(), Cause: err.Error(), State: damage.Lost}
	case err != nil:
		finding = &damage.Finding{Part: name.String(), Cause: err.Error(), State: damage.Found}
	case !missing:
		finding = &damage.Finding{Part: name.String(), Cause: cause.Error(), State: damage.Healed}
	}
	return finding, nil
}
