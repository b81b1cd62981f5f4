package data

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// play injects the faults of a round, and ends them.
func (s *sim) play(ctx context.Context, r round) (err error) {
	var (
		victims [2]*host
		ends    [2]func() error
	)
	begin := func(n int) {
		victims[n] = s.victimOf(r.faults[n], victims[0])
		s.note("%s: %s", victims[n].nodeID(), r.faults[n])
		var failed error
		ends[n], failed = s.strike(ctx, r.faults[n], victims[n])
		err = errors.Join(err, failed)
	}
	end := func(n int) {
		s.note("%s: end of %s", victims[n].nodeID(), r.faults[n].kind)
		err = errors.Join(err, ends[n]())
	}
	if r.move != nil {
		s.spare.Store(s.hosts[r.move.from])
		retry.Pause(ctx, r.remaining/2)
	}
	begin(0)
	retry.Pause(ctx, r.alone)
	begin(1)
	retry.Pause(ctx, r.both)
	end(r.endsFirst)
	retry.Pause(ctx, r.remaining)
	end(1 - r.endsFirst)
	return err
}

// victimOf returns the host that a fault strikes.
func (s *sim) victimOf(f fault, taken *host) *host {
	if f.holder && s.loans.home.Load() != taken {
		return s.loans.home.Load()
	}
	if n := slices.IndexFunc(s.hosts, func(h *host) bool { return h != taken && h.leads(f.group) }); n >= 0 && f.leader {
		return s.hosts[n]
	}
	if s.hosts[f.host] == taken {
		return s.hosts[(f.host+1)%len(s.hosts)]
	}
	return s.hosts[f.host]
}

// strike injects a fault, and returns the function that ends it, also with an error.
func (s *sim) strike(ctx context.Context, f fault, h *host) (end func() error, err error) {
	restart := func() error { return h.start(ctx) }
	switch f.kind {
	case isolate, cutLink:
		var links []link
		for _, other := range s.hosts {
			if other != h {
				links = append(links, between(h.name, other.name))
			}
		}
		if f.kind == cutLink {
			links = []link{links[f.spot%2]}
		}
		restore := s.net.cut(links...)
		return func() error { restore(); return nil }, nil
	case freeze, lag:
		restore := s.net.cut(map[kind]link{freeze: linesOf(h.name), lag: raftOf(h.name)}[f.kind])
		return func() error { restore(); return nil }, nil
	case kill:
		return restart, h.kill()
	case stop:
		h.resign(ctx)
		return restart, h.halt()
	case wipe:
		return func() error { return errors.Join(h.replaceDisk(), restart()) }, h.kill()
	default:
		h.expectDamage(f.group, true)
		if f.running {
			return func() error { return nil }, s.harm(f, h)
		}
		// After a kill, the mark lags behind, and can't tell that the newest entries are gone.
		return restart, errors.Join(h.halt(), s.harm(f, h))
	}
}

// harm damages the files of a group.
func (s *sim) harm(f fault, h *host) error {
	dir := filepath.Join(h.dir, f.group)
	switch f.kind {
	case remove:
		if err := os.RemoveAll(dir); !errors.Is(err, syscall.ENOTEMPTY) { // a running node creates files
			return err
		}
		return nil
	case putBack:
		return errors.Join(os.RemoveAll(dir), os.Rename(h.olderCopy(f.group), dir))
	default:
		paths, err := filepath.Glob(filepath.Join(h.dir, f.target))
		if err != nil {
			return err
		}
		how := map[kind]chaos.Kind{flip: chaos.Flip, truncate: chaos.Truncate}[f.kind]
		did, err := chaos.Damage(chaos.Fault{Kind: how, Spot: f.spot}, 0, paths...)
		s.note("%s: %s", h.nodeID(), did)
		return unlessGone(err)
	}
}

// backUp copies the directories that a round may put back. Like a backup program, it doesn't stop
// the hosts, so the files may not fit each other.
func (s *sim) backUp(r round) error {
	for _, f := range r.faults {
		if f.kind != putBack {
			continue
		}
		for _, h := range s.hosts {
			if err := copyDir(filepath.Join(h.dir, f.group), h.olderCopy(f.group)); err != nil {
				return fmt.Errorf("copy the %s of %s: %w", f.group, h.name, err)
			}
		}
	}
	return nil
}

func (h *host) olderCopy(group string) string { return filepath.Join(h.dir, group+".older") }

// copyDir replaces a directory by a copy of another one, whose files may vanish meanwhile.
func copyDir(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return unlessGone(err)
		}
		if entry.IsDir() {
			return os.Mkdir(filepath.Join(to, path), 0o700)
		}
		content, err := os.ReadFile(filepath.Join(from, path))
		if err != nil {
			return unlessGone(err)
		}
		return os.WriteFile(filepath.Join(to, path), content, 0o600)
	})
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
