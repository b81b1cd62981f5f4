package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability/sql/history"
	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
	"github.com/wasmatrix/wasmatrix/capability/sql/sqlite"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Compare describes the databases that wanted reports, now and at a time; zero for now. It looks
// into those with one name. It works only on the leader, and returns an error if one of them can't
// be restored.
func (g *Group) Compare(
	ctx context.Context, at time.Time, name string, wanted func(provider, name, owner string) bool,
) (all []*pb.DatabaseComparison, _ error) {
	s, err := g.confirmed(ctx)
	if err != nil {
		return nil, err
	}
	h, found := s.State.history.Load(), map[history.Key]*pb.DatabaseComparison{}
	add := func(k history.Key, owner string, size int64) {
		if delete(found, k); wanted(k.Provider, k.Name, owner) {
			now := &pb.DatabaseSummary{SizeBytes: uint64(size)}
			found[k] = &pb.DatabaseComparison{ProviderId: k.Provider, Name: k.Name, Now: now, Then: now}
		}
	}
	for k, owner := range h.Reach().FormerOwners() {
		add(k, owner, 0)
	}
	for _, info := range s.State.infos() {
		add(history.Key{Provider: info.Provider, Name: info.Name}, info.Owner, info.Size)
	}
	if !at.IsZero() && len(found) > 0 {
		if err := g.findChanges(ctx, s, at, found); err != nil {
			return nil, err
		}
	}
	for _, c := range found {
		if c.GetName() == name {
			if err := g.summarize(ctx, c, at); err != nil {
				return nil, err
			}
		}
		if c.GetNow().GetSizeBytes()+c.GetThen().GetSizeBytes() > 0 {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *pb.DatabaseComparison) int {
		return cmp.Or(cmp.Compare(a.GetProviderId(), b.GetProviderId()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return all, nil
}

// findChanges sets the sizes that databases had at a time.
func (g *Group) findChanges(ctx context.Context, s *seat, at time.Time, of map[history.Key]*pb.DatabaseComparison) error {
	var silent error
	h, applied := s.State.history.Load(), s.State.applied.Load()
	if at.Before(h.Reach().Since(history.Key{})) {
		silent = g.keeper(s).Fill(ctx)
	}
	after, err := h.EntryAt(ctx, at, applied)
	if err == nil {
		err = h.Each(ctx, history.Range{After: after, Last: applied}, func(change *pb.DatabaseChange) error {
			c := of[history.Key{Provider: change.GetProviderId(), Name: change.GetName()}]
			if c != nil && !c.GetChanged() && change.GetCommit() != nil {
				c.Changed, c.Then = true, &pb.DatabaseSummary{SizeBytes: uint64(change.GetCommit().GetSizeBefore())}
			}
			return nil
		})
	}
	reach := h.Reach()
	lost := reach.LostAfter(after)
	for k, c := range of {
		if errors.Is(err, history.ErrHole) || err == nil && c.GetThen().GetSizeBytes() > 0 && slices.Contains(lost, k) {
			return tooEarly(key{k.Provider, k.Name}, reach.Since(k), silent)
		}
	}
	return err
}

// summarize adds the migrations and jobs to a comparison.
func (g *Group) summarize(ctx context.Context, c *pb.DatabaseComparison, at time.Time) error {
	d, err := g.use(ctx, key{c.GetProviderId(), c.GetName()})
	if err != nil {
		return err
	}
	defer g.release(d)
	if c.GetNow().GetSizeBytes() > 0 {
		view := d.file.View()
		defer view.Close()
		if err := Summarize(ctx, view, d.seat.State.dir, c.GetNow()); err != nil { // people replace or delete damaged databases
			d.seat.State.log.DebugContext(ctx, "can't read the migrations and jobs of a database", "database", d.name, "err", err)
		}
	}
	if !c.GetChanged() || c.GetThen().GetSizeBytes() == 0 {
		return nil
	}
	return d.asItWas(ctx, at, func(image *history.Image) error { return Summarize(ctx, image, d.seat.State.dir, c.GetThen()) })
}

// DumpAt passes on a database as an SQLite file, as it was at a time when it had so many
// transactions.
func (g *Group) DumpAt(ctx context.Context, of *pb.DumpDatabaseRequest, use func(file io.Reader, size int64) error) error {
	d, err := g.use(ctx, key{of.GetProviderId(), of.GetDatabase()})
	if err != nil {
		return err
	}
	defer g.release(d)
	view := d.file.View()
	if view.State.Transactions == of.GetTransactions() && view.Size() > 0 { // that spares reading the history
		defer view.Close()
		return use(io.NewSectionReader(pages.NewChanges(d.healing(ctx, view, adminPatience), ""), 0, view.Size()), view.Size())
	}
	view.Close()
	return d.asItWas(ctx, of.GetAt().AsTime(), func(image *history.Image) error { return use(image.File(), image.Size()) })
}

// Summarize reads the migrations and jobs of a database. dir is for temporary files.
func Summarize(ctx context.Context, file pages.Reader, dir string, into *pb.DatabaseSummary) error {
	return sqlite.Read(ctx, file, dir, func(query func(string, ...string) ([]string, error)) error {
		tables, err := query("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'wasmatrix_*'")
		if slices.Contains(tables, "wasmatrix_migrations") {
			into.Migrations, err = query("SELECT substr(name, 1, 255) FROM wasmatrix_migrations ORDER BY 1 LIMIT 10000")
		}
		for n, name := range into.GetMigrations() {
			into.Migrations[n] = strings.ToValidUTF8(name, "?")
		}
		if err != nil || !slices.Contains(tables, "wasmatrix_jobs") {
			return err
		}
		count, err := query("SELECT count(*) FROM wasmatrix_jobs WHERE state != 'dead'")
		if err == nil {
			into.Jobs, err = strconv.ParseUint(count[0], 10, 64)
		}
		return err
	})
}
