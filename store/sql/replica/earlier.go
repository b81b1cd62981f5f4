package replica

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// Comparison describes databases now and at an earlier time.
type Comparison struct {
	// Databases has their sizes, sorted by provider and name.
	Databases []*pb.DatabaseComparison

	group  *Group
	seat   *seat
	at     time.Time
	rewind *history.Rewind // nil for the present
}

// Compare compares the databases of a request, and prepares the restore of an app. It works only on
// the leader, and returns an error if one of them can't be restored. The caller must close the
// result.
func (g *Group) Compare(ctx context.Context, req *pb.CompareDatabasesRequest) (*Comparison, error) {
	s, err := g.confirmed(ctx)
	if err != nil {
		return nil, err
	}
	c, app := &Comparison{group: g, seat: s, at: req.GetAt().AsTime()}, req.GetApp()
	h, one := s.State.history.Load(), history.Key{Provider: req.GetProviderId(), Name: req.GetDatabase()}
	edits := h.Edits()
	sizes := s.State.sizesOf(app, one)
	if req.GetAt() != nil && len(sizes) == 0 && h.Reach().ThinnedAfter(app, c.at) { // it has had databases
		sizes[history.Key{Provider: capability.TypeSQL, Name: app}] = 0
	}
	var changed map[history.Key]history.Earlier
	if req.GetAt() != nil && len(sizes) > 0 {
		if changed, err = c.findChanges(ctx, app, sizes); err != nil {
			c.Close()
			return nil, err
		}
	}
	if h.Edits() != edits { // what has filled a hole may name further deleted databases
		for k := range s.State.sizesOf(app, one) {
			if _, known := sizes[k]; !known {
				c.Close()
				return g.Compare(ctx, req)
			}
		}
	}
	undoable := uint64(s.State.undoable())
	for k, size := range sizes {
		now := &pb.DatabaseSummary{SizeBytes: uint64(size)}
		d := &pb.DatabaseComparison{ProviderId: k.Provider, Name: k.Name, Now: now, Then: now, UndoableBytes: undoable}
		if then, ok := changed[k]; ok {
			d.Changed, d.Then = true, &pb.DatabaseSummary{SizeBytes: uint64(then.Size)}
			d.ChangedBytes = uint64(then.Differs + max(0, size-then.Size))
		}
		if size > 0 || d.GetThen().GetSizeBytes() > 0 {
			c.Databases = append(c.Databases, d)
		}
	}
	slices.SortFunc(c.Databases, func(a, b *pb.DatabaseComparison) int {
		return cmp.Or(cmp.Compare(a.GetProviderId(), b.GetProviderId()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return c, nil
}

// sizesOf returns the sizes of the databases that an app has or had, or without an app that of one
// database.
func (f *fsm) sizesOf(app string, one history.Key) map[history.Key]int64 {
	sizes := map[history.Key]int64{}
	add := func(k history.Key, owner string, size int64) {
		if delete(sizes, k); app == "" && k == one || app != "" && (owner == app || fact.NamedAfter(app, k.Name)) {
			sizes[k] = size
		}
	}
	for k, owner := range f.history.Load().Reach().FormerOwners() {
		add(k, owner, 0)
	}
	for _, info := range f.infos() {
		add(history.Key{Provider: info.Provider, Name: info.Name}, info.Owner, info.Size)
	}
	return sizes
}

// findChanges opens the rewind, and returns which of some databases have changed.
func (c *Comparison) findChanges(
	ctx context.Context, app string, of map[history.Key]int64,
) (changed map[history.Key]history.Earlier, err error) {
	f, selection := c.seat.State, c.group.selection(c.at, app, of)
	h := f.history.Load()
	err = c.group.fillingHoles(ctx, c.seat, selection.Needed[0], c.at, func() (err error) {
		c.rewind.Close()
		if c.rewind, err = h.Rewind(ctx, selection, f.recorded); err == nil {
			changed, err = c.rewind.Changed(ctx, f.recorded())
		}
		return err
	})
	for k := range of {
		if err == nil && changed[k].Lost && changed[k].Size > 0 {
			err = tooEarly(key{k.Provider, k.Name}, h.Reach().Since(k), nil)
		}
	}
	return changed, err
}

// selection chooses some databases, and all that are named after an app, which may be empty.
func (g *Group) selection(at time.Time, app string, some map[history.Key]int64) history.Selection {
	return history.Selection{
		App: app, To: at, Needed: slices.Collect(maps.Keys(some)), Keep: app != "" && !at.After(g.Now()),
		Covers: func(k history.Key) bool {
			_, ok := some[k]
			return ok || app != "" && fact.NamedAfter(app, k.Name)
		},
	}
}

// recorded returns the last entry that is applied, and so is in the history.
func (f *fsm) recorded() uint64 {
	f.applying.Lock()
	defer f.applying.Unlock()
	return f.applied.Load()
}

// Dir returns a directory for temporary files.
func (c *Comparison) Dir() string { return c.seat.State.dir }

// Prepared reports whether reading a changed database takes no further pass over the history.
func (c *Comparison) Prepared(of *pb.DatabaseComparison) bool {
	return c.rewind.Has(history.Key{Provider: of.GetProviderId(), Name: of.GetName()})
}

// Read passes on the contents of a database. Each is nil if the database doesn't exist at that
// time. then is also nil if it has not changed.
func (c *Comparison) Read(ctx context.Context, of *pb.DatabaseComparison, use func(now, then pages.Reader)) error {
	d, err := c.group.use(ctx, key{of.GetProviderId(), of.GetName()})
	if err != nil {
		return err
	}
	defer c.group.release(d)
	withPresent := func(then pages.Reader) error {
		view := d.file.View()
		defer view.Close()
		if view.Size() == 0 {
			use(nil, then)
		} else {
			use(view, then)
		}
		return ctx.Err()
	}
	switch {
	case d.seat != c.seat:
		return d.gone()
	case !of.GetChanged() || of.GetThen().GetSizeBytes() == 0:
		return withPresent(nil)
	}
	return d.asItWas(ctx, c.at, c.rewind.Peek, func(image *history.Image) error { return withPresent(image) })
}

// Close ends the comparison.
func (c *Comparison) Close() { c.rewind.Close() }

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
	return d.asItWas(ctx, of.GetAt().AsTime(), nil, func(image *history.Image) error { return use(image.File(), image.Size()) })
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
