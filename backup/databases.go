package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// Databases is this node's copy of the databases. [replica.Group] describes its methods, which may
// be called at the same time.
type Databases interface {
	Newest() time.Time
	Images(ctx context.Context, add func(pack []byte) error) (replica.Mark, replica.Lacking, error)
	Changes(
		ctx context.Context, after replica.Mark, lacked []history.Key, add func(pack []byte) error,
	) (replica.Mark, replica.Lacking, error)
}

// nameOf returns what snapshots call a database.
func nameOf(k history.Key) string { return "database " + k.Provider + "/" + k.Name }

// leftOut returns an error for each database that is lacking.
func leftOut(lacking replica.Lacking) (all []error) {
	for k, why := range lacking {
		all = append(all, fmt.Errorf("%s left out: %w", nameOf(k), why))
	}
	slices.SortFunc(all, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return all
}

// lacking is the databases that the chain lacks, because they could not be read. Each attempt sends
// a database up to its damage, so the pauses between them grow.
type lacking struct {
	databases replica.Lacking
	pause     time.Duration
	tried     time.Time
}

// due returns the databases to try again.
func (l lacking) due(now time.Time) []history.Key {
	if now.Sub(l.tried) < l.pause {
		return nil
	}
	return slices.Collect(maps.Keys(l.databases))
}

// after returns what is lacking after an entry, which has tried the databases that were due.
func (l lacking) after(failed replica.Lacking, now time.Time) lacking {
	if len(l.databases) > 0 && l.due(now) == nil {
		l.databases = maps.Clone(l.databases)
		maps.Copy(l.databases, failed)
		return l
	}
	if len(failed) == 0 {
		return lacking{}
	}
	return lacking{failed, retry.Backoff{First: interval / 2, Most: choreAgain}.After(l.pause), now}
}

func (u *upload) databases(pack []byte) error {
	return u.record(&pb.BackupRecord{Record: &pb.BackupRecord_Databases{Databases: pack}})
}

// writeImages adds all databases to a base.
func (w *writer) writeImages(u *upload, e *entry) (lacking, error) {
	all := w.cfg.Databases()
	if e.caughtUp = e.began; all == nil {
		return lacking{}, nil
	}
	mark, failed, err := all.Images(u.ctx, u.databases)
	e.founding, e.databases = mark.Founding, mark.Index
	return lacking{}.after(failed, time.Unix(0, e.began)), err
}

// writeChanges begins an increment with the changes of the databases. If this node has no current
// copy of them, the increment goes on without.
func (w *writer) writeChanges(u *upload, e *entry, r *round) (lacking, error) {
	all := w.cfg.Databases()
	if all == nil {
		e.caughtUp = e.began
		return lacking{}, nil
	}
	after := replica.Mark{Founding: e.founding, Index: e.databases}
	mark, failed, err := all.Changes(u.ctx, after, w.lacking.due(r.began), u.databases)
	switch {
	case err != nil && u.empty() && !errors.Is(err, history.ErrHole):
		r.leaveOut("databases", err)
		return w.lacking, nil
	case err != nil:
		return lacking{}, err
	}
	lacks := w.lacking.after(failed, r.began)
	e.founding, e.databases, e.caughtUp = mark.Founding, mark.Index, e.began
	r.leftOut = append(r.leftOut, leftOut(lacks.databases)...)
	return lacks, nil
}

// writeAllChanges adds the changes of the databases to a rollup, which may leave out none.
func (w *writer) writeAllChanges(u *upload, since position) error {
	all := w.cfg.Databases()
	if all == nil {
		return nil
	}
	_, failed, err := all.Changes(u.ctx, replica.Mark{Founding: since.founding, Index: since.databases}, nil, u.databases)
	return errors.Join(append(leftOut(failed), err)...)
}

// writeDatabases adds the replayed databases to a snapshot file. A damaged one becomes an omission.
func writeDatabases(to *snapshotfile.Writer, from *history.Replay) error {
	buffer := make([]byte, pieceBytes)
	return from.Each(func(k history.Key, image *history.Image, damage error) error {
		if damage != nil {
			return to.Omit(nameOf(k), damage.Error())
		}
		if err := to.Database(k.Provider, k.Name, image.Owner, uint64(image.Size())); err != nil {
			return err
		}
		return image.MoveTo(to, buffer)
	})
}
