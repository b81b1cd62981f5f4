package runtime

import (
	"context"
	"path/filepath"
	"testing"
	"time"
)

func TestUnusedModulesAreLimitedByBytesAndAge(t *testing.T) {
	now := time.Now()
	unused := []*Module{
		{hash: "standby", size: 1 << 30, released: now},
		{hash: "older", size: 1, released: now},
		{hash: "newest", size: 1 << 30, released: now},
	}
	for after, want := range map[time.Duration]string{0: "older ", unusedFor: "newest older ", neededFor: "newest older standby "} {
		old, _ := expired(unused, map[string]bool{"standby": true}, now.Add(after))
		got := ""
		for _, m := range old {
			got += m.hash + " "
		}
		if got != want {
			t.Errorf("after %s, %q expire, want %q", after, got, want)
		}
	}
}

func TestOnlyIdleCodeIsDropped(t *testing.T) {
	e := openEngine(t, "")
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if err != nil || e.DropIdleCode() != 0 || !e.inMemory(m.hash) {
		t.Fatal("a module in use is missing:", err)
	}
	if m.Release(); e.DropIdleCode() == 0 || e.inMemory(m.hash) {
		t.Error("an unused module has stayed")
	}
}

//test:native
func TestRestartedEngineKnowsTheFilesOfAPreparedModule(t *testing.T) {
	dir, module := t.TempDir(), tiny(oneFunction, exportStart, emptyCode)
	err := openEngine(t, dir).Prepare(t.Context(), hashOf(module), func(context.Context) ([]byte, error) { return module, nil })
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	e := openEngine(t, dir)
	e.Keep([]string{hashOf(module)}, true)
	e.Keep(nil, false)
	for _, path := range files {
		if !e.NeededCode().Paths[path] {
			t.Errorf("%s may be deleted", path)
		}
	}
	if e.Keep(nil, true); len(e.NeededCode().Paths) > 0 {
		t.Error("the files of a replaced module are still needed")
	}
}
