package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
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
	tidyEvery = min(time.Minute, calendar.Hour)
	// mostSpareCode limits the compiled code that no running instance needs, in bytes.
	mostSpareCode = 256 << 20
	// How long compiled code is kept after its last use. Missing code is compiled again, which takes
	// 0.75 s for a large Go module.
	compiledFor = 30 * calendar.Day
	// After this time, a partially written file must be from a process that died.
	unfinishedFor = time.Hour
)

// tidy deletes old files at startup and then every minute.
func tidy(ctx context.Context, cfg Config, store *modulestore.Store, engine *runtime.Engine, compiledMost int64) error {
	spare := int64(mostSpareCode)
	if cfg.CodeDir != "" { // it has the code of other projects, too
		spare = compiledMost
	}
	for range wake.Every(ctx, tidyEvery) {
		now := time.Now()
		err := errors.Join(store.Sweep(now), tidyCompiled(cfg.codeDir(), now, compiledMost, spare, engine.NeededCode()))
		if err != nil {
			cfg.Log.WarnContext(ctx, "could not delete some old files; retrying in a minute", "err", err)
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
// most limit bytes are left, and at most spareLimit bytes that aren't needed. Needed code stays.
func tidyCompiled(dir string, now time.Time, limit, spareLimit int64, needed runtime.NeededCode) error {
	var (
		all          []compiledFile
		total, spare int64
		errs         []error
	)
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // another process may have deleted it
			return nil
		}
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		if info, err := e.Info(); err == nil {
			total += info.Size()
			if needed.Paths[path] { // code in memory is in use, though nothing reads its file
				errs = append(errs, os.Chtimes(path, now, now)) //nolint:gosec // only the node writes to this directory
			} else if info.ModTime().Before(needed.Since) {
				all = append(all, compiledFile{path, info.Size(), lastUse(info)})
				spare += info.Size()
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("delete old compiled code: %w", err)
	}
	slices.SortFunc(all, func(a, b compiledFile) int {
		return cmp.Or(a.used.Compare(b.used), strings.Compare(a.path, b.path))
	})
	for _, f := range all {
		age := now.Sub(f.used)
		unfinished := strings.HasSuffix(f.path, ".tmp") && age > unfinishedFor
		tooMuch := needed.Complete && (total > limit || spare > spareLimit)
		if age <= compiledFor && !tooMuch && !unfinished {
			continue
		}
		if err := atomicfile.Remove(f.path); err != nil {
			errs = append(errs, err)
			continue
		}
		total, spare = total-f.size, spare-f.size
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("delete old compiled code: %w", err)
	}
	return nil
}
