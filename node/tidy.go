package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime"
)

// These files are only caches and leftovers. They are limited so that they can't fill the disk of a
// node that runs many different modules.
const (
	tidyEvery = calendar.Hour
	// How long compiled code is kept after its last use. Missing code is compiled again, which takes
	// 0.75 s for a large Go module.
	compiledFor = 30 * calendar.Day
	// After this time, a partially written file must be from a process that died.
	unfinishedFor = time.Hour
)

// tidy deletes old files at startup and then every hour.
func tidy(ctx context.Context, cfg Config, store *modulestore.Store, engine *runtime.Engine, compiledMost int64) error {
	for range wake.Every(ctx, tidyEvery) {
		now := time.Now()
		err := errors.Join(store.Sweep(now), tidyCompiled(cfg.codeDir(), now, compiledMost))
		if err != nil {
			cfg.Log.WarnContext(ctx, "could not delete some old files; retrying in an hour", "err", err)
		}
		engine.CompiledFilesChanged()
	}
	return nil
}

// codeDir returns the directory with compiled code.
func (c Config) codeDir() string {
	return cmp.Or(c.CodeDir, filepath.Join(c.DataDir, compiledDir))
}

// compiledFile is a file with the compiled code of one module.
type compiledFile struct {
	path string
	size int64
	used time.Time // for the last time, as far as the file system knows
}

// tidyCompiled deletes compiled code that is too old, and then the least recently used until at
// most limit bytes are left.
func tidyCompiled(dir string, now time.Time, limit int64) error {
	var (
		all   []compiledFile
		total int64
	)
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // another process may have deleted it
			return nil
		}
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		if info, err := e.Info(); err == nil {
			all = append(all, compiledFile{path, info.Size(), lastUse(info)})
			total += info.Size()
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("delete old compiled code: %w", err)
	}
	slices.SortFunc(all, func(a, b compiledFile) int {
		return cmp.Or(a.used.Compare(b.used), strings.Compare(a.path, b.path))
	})
	var errs []error
	for _, f := range all {
		age := now.Sub(f.used)
		unfinished := strings.HasSuffix(f.path, ".tmp") && age > unfinishedFor
		if age <= compiledFor && total <= limit && !unfinished {
			continue
		}
		if err := atomicfile.Remove(f.path); err != nil {
			errs = append(errs, err)
			continue
		}
		total -= f.size
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("delete old compiled code: %w", err)
	}
	return nil
}
