package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// adminPatience is the patience of an operator who replaces a database. See [Limits].
const adminPatience = 15 * time.Second

// use returns a confirmed database, which the caller must release.
func (g *Group) use(ctx context.Context, k key) (*database, error) {
	if err := k.validate(); err != nil {
		return nil, err
	}
	d, err := g.open(k)
	if err != nil {
		return nil, err
	}
	if err := d.confirm(ctx); err != nil {
		g.release(d)
		return nil, err
	}
	return d, nil
}

func notFound(k key) error {
	return capability.Errorf(capability.NotFound, "provider %s has no database %q", k.provider, k.name)
}

// Dump returns a database as an SQLite file, as it is now. It blocks no transaction.
func (g *Group) Dump(ctx context.Context, provider, name string) (r io.ReadCloser, size int64, err error) {
	d, err := g.use(ctx, key{provider, name})
	if err != nil {
		return nil, 0, err
	}
	defer g.release(d)
	if err := d.awaitHealing(ctx, adminPatience); err != nil {
		return nil, 0, err
	}
	view := d.file.View()
	if view.Size() == 0 {
		view.Close()
		return nil, 0, notFound(d.key)
	}
	if err := g.lender.awaitShown(ctx, d.key, view.State.Transactions); err != nil {
		view.Close()
		return nil, 0, err
	}
	content := d.healing(ctx, view, adminPatience)
	return &dump{Reader: io.NewSectionReader(pages.NewChanges(content, ""), 0, view.Size()), view: &view}, view.Size(), nil
}

// healingView is a view that waits for a damaged file to be healed, since a dump that has begun
// can't be repeated.
type healingView struct {
	pages.Reader

	await func() error
}

func (d *database) healing(ctx context.Context, view pages.Reader, patience time.Duration) healingView {
	return healingView{view, func() error { return d.awaitHealing(ctx, patience) }}
}

// ReadBlock implements [pages.Reader].
func (v healingView) ReadBlock(n uint32, offset int, to []byte) error {
	err := v.Reader.ReadBlock(n, offset, to)
	if !isDamage(err) {
		return err
	}
	if err := v.await(); err != nil {
		return err
	}
	if err = v.Reader.ReadBlock(n, offset, to); isDamage(err) {
		return again(err)
	}
	return err
}

type dump struct {
	io.Reader

	view *pages.View // nil after Close
}

func (d *dump) Close() error {
	if d.view != nil {
		d.view.Close()
		d.view = nil
	}
	return nil
}

// Load replaces a database by an SQLite file, or creates it. Nothing changes unless the file is
// sound.
func (g *Group) Load(ctx context.Context, provider, name string, from io.Reader, quota int64) error {
	_, err := g.LoadFor(ctx, Replacement{}, provider, name, from, quota)
	return err
}

// LoadFor is like Load, with the terms of a replacement. It doesn't read the file if an earlier
// attempt has succeeded.
func (g *Group) LoadFor(
	ctx context.Context, r Replacement, provider, name string, from io.Reader, quota int64,
) (Replaced, error) {
	d, err := g.use(ctx, key{provider, name})
	if err != nil {
		return Replaced{}, err
	}
	defer g.release(d)
	return d.replace(ctx, &r, func() (*pages.Changes, error) { return d.read(ctx, from, quota) })
}

// LoadPart writes a part of a sound file of a size, which needs no room for further copies of the
// whole. The first part must come last: SQLite refuses the database until then. A database that has
// its first part is kept.
func (g *Group) LoadPart(
	ctx context.Context, r Replacement, provider, name string, from io.Reader, at, size int64,
) (Replaced, error) {
	part, err := io.ReadAll(io.LimitReader(from, snapshotBytes))
	if err != nil || at < 0 || at%pages.BlockSize != 0 || len(part) == snapshotBytes || at > size-int64(len(part)) ||
		size/pages.BlockSize > maxManifest/checksumSize {
		return Replaced{}, cmp.Or[error](err, capability.Errorf(capability.InvalidRequest, "the part doesn't fit into its database"))
	}
	d, err := g.use(ctx, key{provider, name})
	if err != nil {
		return Replaced{}, err
	}
	defer g.release(d)
	first := make([]byte, pages.BlockSize)
	if err := d.file.ReadBlock(0, 0, first); err != nil {
		return Replaced{}, again(err)
	}
	if at == 0 && len(part) > fileVersions {
		copy(part[fileVersions:], "\x01\x01")
	}
	r.Keep, r.HoldJobs, r.unrecorded = first[0] != 0, r.HoldJobs && at == 0, true
	return d.replace(ctx, &r, func() (*pages.Changes, error) {
		content := pages.NewChanges(nil, d.seat.State.dir)
		content.Truncate(size)
		if _, err := content.WriteAt(part, at); err != nil {
			return nil, errors.Join(err, content.Close())
		}
		return content, nil
	})
}

// The parts of an SQLite file's header that Load reads.
const (
	fileVersions = 18 // two bytes: 1 for a rollback journal, 2 for a write-ahead log
)

// read reads and checks an SQLite file.
func (d *database) read(ctx context.Context, from io.Reader, quota int64) (*pages.Changes, error) {
	content := pages.NewChanges(nil, d.seat.State.dir)
	if err := d.readInto(ctx, content, from, quota); err != nil {
		_ = content.Close() // nothing in it is needed
		return nil, err
	}
	return content, nil
}

func (d *database) readInto(ctx context.Context, content *pages.Changes, from io.Reader, quota int64) error {
	buffer := make([]byte, checkEvery)
	for {
		n, err := fill(buffer, from)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if content.Size() == 0 {
			if n < fileVersions+2 || string(buffer[:len(sqltext.FileMagic)]) != sqltext.FileMagic {
				return capability.Errorf(capability.InvalidRequest,
					"the file is not an SQLite database; if it has SQL statements, pass it to wasmatrix sql on standard input")
			}
			copy(buffer[fileVersions:], "\x01\x01")
		}
		if content.Size()+int64(n) > quota {
			return quotaError(d.key, quota)
		}
		if _, err := content.WriteAt(buffer[:n], content.Size()); err != nil {
			return err
		}
		if err != nil {
			break
		}
		if err := d.group.Full(); err != nil {
			return err
		}
	}
	if err := sqlite.Check(ctx, content, d.seat.State.dir); err != nil {
		return cmp.Or[error](ctx.Err(), capability.Errorf(capability.InvalidRequest, "the file is damaged: %w", err))
	}
	return nil
}

// fill reads until the buffer is full or there is an error. Unlike [io.ReadFull], it tells the end
// from a reader's own [io.ErrUnexpectedEOF].
func fill(buffer []byte, from io.Reader) (n int, err error) {
	for n < len(buffer) && err == nil {
		var more int
		more, err = from.Read(buffer[n:])
		n += more
	}
	return n, err
}

// Delete deletes a database. It returns the time that undoes this, as in [Replaced]. check is as
// in [Replacement].
//
// The content moves to the history, which takes long for a large database.
func (g *Group) Delete(ctx context.Context, provider, name string, check func() error) (undo time.Time, _ error) {
	d, err := g.use(ctx, key{provider, name})
	if err != nil {
		return undo, err
	}
	defer g.release(d)
	if d.tip().size == 0 {
		return undo, notFound(d.key)
	}
	if app := fact.AppOf(name); d.tip().size > smallDatabase {
		if !g.largeChanges.Take(ctx, app, 1) {
			return undo, ctx.Err()
		}
		defer g.largeChanges.Give(app, 1)
	}
	r := Replacement{Check: check}
	done, err := d.replace(ctx, &r, func() (*pages.Changes, error) { return pages.NewChanges(nil, ""), nil })
	return done.Undo, err
}
