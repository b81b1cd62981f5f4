package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A copy of a cluster's disks has its id and its backup, so two clusters may come to write to one
// directory. Two things keep them apart, without conditional writes:
//
//   - A writer claims each entry in the cluster's metadata before it finishes it. So an entry that
//     isn't claimed is another cluster's, or from a future that these disks have lost. A writer
//     that finds one leaves the directory.
//   - A writer that begins puts its token into the directory. It finishes and deletes nothing
//     unless the token is still there. So the running writer notices a new one, and looks at the
//     entries.

const (
	tokenName = "writer"
	// claimsKept covers the attempts whose objects may still arrive.
	claimsKept = 16
)

// errTaken says that the backup must continue in another directory.
var errTaken = errors.New("it has entries that this cluster has not written")

// claims applies an edit to the claims in the metadata, and returns them. It returns an error
// unless this node leads. After it, the node's metadata is current.
type claims func(ctx context.Context, edit func(*pb.BackupClaims)) (*pb.BackupClaims, error)

// takeOver makes this writer the one of the directory, and returns the cluster's claims.
func (w *writer) takeOver(ctx context.Context, c *catalog) (*pb.BackupClaims, error) {
	ours, err := w.claims(ctx, func(*pb.BackupClaims) {})
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Concat(c.bases, c.log) {
		if e.number >= ours.GetNumber() && !slices.Contains(ours.GetBegan(), e.began) {
			return nil, fmt.Errorf("%s: %w", w.to.URL(), errTaken)
		}
	}
	if w.holds(ctx) == nil { // a full storage would refuse the token, and keep the leftovers
		return ours, nil
	}
	return ours, w.to.Put(ctx, tokenName, []byte(w.token))
}

// holds returns an error unless the directory has this writer's token.
func (w *writer) holds(ctx context.Context) error {
	token, err := w.to.Get(ctx, tokenName)
	if errors.Is(err, store.ErrMissing) || err == nil && string(token) != w.token {
		return fmt.Errorf("%s is gone, or another node has begun to write there", w.to.URL())
	}
	return err
}

// claim records an entry and its parent as this cluster's. The entry's data must have been read
// before, so that disks with the claim have that data.
func (w *writer) claim(ctx context.Context, e *entry) error {
	_, err := w.claims(ctx, func(c *pb.BackupClaims) {
		c.Began = slices.DeleteFunc(c.Began, func(began int64) bool { return began == e.parent })
		c.Number, c.Began = e.number, append(c.Began[max(0, len(c.Began)-claimsKept):], e.parent, e.began)
	})
	return err
}

// complete finishes an upload, unless another writer has come, which deletes unfinished ones.
func (w *writer) complete(u *upload, trailer string) error {
	if u.err == nil {
		u.err = w.holds(u.ctx)
	}
	if err := u.finish(trailer); err != nil || u.dir != baseDir && u.dir != rollupDir {
		return err
	}
	return w.to.Put(u.ctx, sumsName(u.dir, u.id), u.sums)
}

// delete deletes objects that were listed, unless another writer may have written them.
func (w *writer) delete(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := w.cfg.Leads(ctx); err != nil {
		return err
	}
	if err := w.holds(ctx); err != nil {
		return err
	}
	return w.to.Delete(ctx, names...)
}
