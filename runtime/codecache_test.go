//go:build all

//test:norace

package runtime

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/guard"
)

// cached is a module and a cache directory for it.
type cached struct {
	dir    string
	module []byte
	log    bytes.Buffer
}

func newCached(t *testing.T) *cached {
	t.Helper()
	module, err := os.ReadFile(guest.Actor(t))
	if err != nil {
		t.Fatal(err)
	}
	return &cached{dir: filepath.Join(t.TempDir(), "new"), module: module}
}

// start compiles the module in a new engine, as a restarted node does.
func (c *cached) start(t *testing.T) (*Engine, *Module, error) {
	t.Helper()
	e, err := New(t.Context(), Config{CacheDir: c.dir, Log: slog.New(slog.NewTextHandler(&c.log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	m, err := e.Compile(t.Context(), "module", c.load)
	if err == nil {
		t.Cleanup(m.Release)
	}
	return e, m, err
}

func (c *cached) load(context.Context) ([]byte, error) { return c.module, nil }

// complete reports whether a restarted node finds all code in the cache.
func (c *cached) complete(t *testing.T) bool {
	t.Helper()
	e, err := New(t.Context(), Config{CacheDir: c.dir, Log: slog.New(slog.NewTextHandler(&c.log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close(context.Background()) }()
	_, err = e.compileHere(onlyCached(guard.With(t.Context(), e.room != nil)), c.load, false)
	if err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	return err == nil
}

func (c *cached) file(t *testing.T, prefix string) (path string, content []byte) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(c.dir, prefix+"*", "*"))
	if err != nil || len(found) != 1 {
		t.Fatalf("files on disk: %v (%v)", found, err)
	}
	if content, err = os.ReadFile(found[0]); err != nil {
		t.Fatal(err)
	}
	return found[0], content
}

func TestRewrittenModuleIsLoadedFromCache(t *testing.T) {
	c := newCached(t)
	if _, _, err := c.start(t); err != nil {
		t.Fatal(err)
	}
	if !c.complete(t) {
		t.Error("some code is missing")
	}
	e, m, err := c.start(t)
	if err != nil {
		t.Fatal(err)
	}
	if exit, _ := run(t, e, m, Spec{}, "exit", "7"); exit.Code != 7 {
		t.Errorf("it exited with %+v", exit)
	}
	i, err := e.Instantiate(t.Context(), m, Spec{Args: []string{"guest", "spin"}, MemoryLimit: 64 * mib})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if exit := i.Run(ctx); !exit.Interrupted || i.Usage().Fuel == 0 {
		t.Errorf("a spinning guest ended with %+v and used %+v", exit, i.Usage())
	}
}

// Once, a flipped bit in the address of a function crashed the node at each start. Other damage to
// compiled code made the module run without metering.
func TestDamagedFilesOfTheCacheAreReplaced(t *testing.T) {
	for _, prefix := range []string{codecache.DirPrefix, "wazero-"} {
		c := newCached(t)
		c.mustRun(t)
		path, whole := c.file(t, prefix)
		flipped := func(at int) []byte {
			damaged := bytes.Clone(whole)
			damaged[at] ^= 1
			return damaged
		}
		for name, damaged := range map[string][]byte{
			"empty": {}, "two bytes": whole[:2], "truncated": whole[:len(whole)-1], "longer": append(bytes.Clone(whole), 0),
			"zeros":                       make([]byte, len(whole)),
			"first bit flipped":           flipped(0),
			"a bit of an address flipped": flipped(42),
			"a bit in the middle flipped": flipped(len(whole) / 2),
			"last bit flipped":            flipped(len(whole) - 1),
		} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			c.log.Reset()
			if c.complete(t) || !strings.Contains(c.log.String(), "is damaged") {
				t.Errorf("%s, %s: the file was used; the log has %q", prefix, name, c.log.String())
			}
			if c.mustRun(t); !c.complete(t) {
				t.Errorf("%s, %s: the file was not replaced", prefix, name)
			}
		}
	}
}

func (c *cached) mustRun(t *testing.T) {
	t.Helper()
	e, m, err := c.start(t)
	if err != nil {
		t.Fatal(err)
	}
	if exit, _ := run(t, e, m, Spec{}, "exit", "7"); exit.Code != 7 {
		t.Fatalf("it ended with %+v", exit)
	}
}

func TestCacheCanBeDeletedWhileTheNodeRuns(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
}

func TestRewrittenModuleIsNotUsedForAnother(t *testing.T) {
	c := newCached(t)
	if _, _, err := c.start(t); err != nil {
		t.Fatal(err)
	}
	ours, content := c.file(t, codecache.DirPrefix)
	if err := os.Remove(ours); err != nil {
		t.Fatal(err)
	}
	c.module = append(c.module, 0, 3, 1, 'x', 0) // a custom section
	if _, _, err := c.start(t); err != nil {
		t.Fatal(err)
	}
	another, _ := c.file(t, codecache.DirPrefix)
	if err := os.WriteFile(another, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if c.complete(t) {
		t.Error("the file of one module was used for another one")
	}
}

func TestModuleRunsIfItsRewrittenVersionCannotBeCached(t *testing.T) {
	c := newCached(t)
	if _, _, err := c.start(t); err != nil {
		t.Fatal(err)
	}
	path, _ := c.file(t, codecache.DirPrefix)
	if err := errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "in the way"), 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.start(t); err != nil {
		t.Error(err)
	}
	if !strings.Contains(c.log.String(), "failed to cache the metered module") {
		t.Errorf("unexpected log: %q", c.log.String())
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*.tmp")); len(left) > 0 {
		t.Errorf("temporary files left: %v", left)
	}
}
