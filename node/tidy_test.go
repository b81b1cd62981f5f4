package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
)

func TestCompiledCodeIsLimitedByAgeAndSize(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	write := func(name string, age time.Duration) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, make([]byte, 100), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, now.Add(-age), now.Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	const day = 24 * time.Hour
	files := map[string]time.Duration{
		"version-1/too-old": 31 * day, "version-2/older": 9 * day, "version-2/old": 8 * day, "version-2/new": time.Minute,
		"version-2/left.123.tmp": 2 * time.Hour, "version-2/being-written.456.tmp": time.Second,
	}
	for name, age := range files {
		write(name, age)
	}
	want := func(most int64, names ...string) {
		t.Helper()
		if err := tidyCompiled(dir, now, most, most, needing(now)); err != nil {
			t.Fatal(err)
		}
		wanted := map[string]bool{}
		for _, name := range names {
			wanted[name] = true
		}
		for name := range files {
			if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != wanted[name] {
				t.Errorf("with a limit of %d bytes, %s: %v", most, name, err)
			}
		}
	}
	want(1000, "version-2/older", "version-2/old", "version-2/new", "version-2/being-written.456.tmp")
	want(300, "version-2/old", "version-2/new", "version-2/being-written.456.tmp")
	if err := tidyCompiled(filepath.Join(dir, "none"), now, 1000, 1000, needing(now)); err != nil {
		t.Errorf("with no compiled code: %v", err)
	}
}

func needing(since time.Time, paths ...string) runtime.NeededCode {
	code := runtime.NeededCode{Paths: map[string]bool{}, Since: since, Complete: true}
	for _, path := range paths {
		code.Paths[path] = true
	}
	return code
}

// The code of an app that had run for long was the oldest, so it was deleted first.
func TestNeededCodeOutlastsAllLimits(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	ages := map[string]time.Duration{"running": 2 * compiledFor, "older": 2 * time.Hour, "old": time.Hour, "compiling": time.Second}
	for name, age := range ages {
		path := filepath.Join(dir, name)
		if os.WriteFile(path, make([]byte, 100), 0o600) != nil || os.Chtimes(path, now.Add(-age), now.Add(-age)) != nil {
			t.Fatal("can't write", path)
		}
	}
	needed := needing(now.Add(-time.Minute), filepath.Join(dir, "running"))
	for _, step := range []struct {
		complete     bool
		limit, spare int64
		want         string
	}{
		{false, 0, 0, "compiling old older running "},
		{true, 1000, 100, "compiling old running "},
		{true, 0, 100, "compiling running "},
	} {
		needed.Complete = step.complete
		err, got := tidyCompiled(dir, now, step.limit, step.spare, needed), ""
		left, _ := os.ReadDir(dir)
		for _, e := range left {
			got += e.Name() + " "
		}
		if err != nil || got != step.want {
			t.Errorf("%+v: left %q, %v", step, got, err)
		}
	}
}
