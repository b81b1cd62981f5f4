package sqlite

import (
	"fmt"
	"path"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// Modules returns the modules that the program requires.
var Modules = sync.OnceValue(func() []*debug.Module {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Deps
	}
	return nil
})

// Before reports whether the program requires an earlier version of a module than the given one.
func Before(module string, major, minor, patch int) bool {
	n := slices.IndexFunc(Modules(), func(m *debug.Module) bool { return m.Path == module })
	if n < 0 {
		return false
	}
	var has [3]int
	version := versionOf(Modules()[n])
	if _, err := fmt.Sscanf(version, "v%d.%d.%d", &has[0], &has[1], &has[2]); err != nil || has == [3]int{} {
		return false // v0.0.0 stands for a local copy
	}
	if strings.HasSuffix(version, "+incompatible") { // mattn tagged 2.0 by mistake, between 1.13 and 1.14
		has = [3]int{1, 13, 0}
	}
	return slices.Compare(has[:], []int{major, minor, patch}) < 0
}

// versionOf returns the version of a module, or the one that a replace directive has chosen. The
// build names the directory of the stand-in after that.
func versionOf(m *debug.Module) string {
	switch r := m.Replace; {
	case r == nil:
	case r.Path == m.Path:
		return r.Version
	case strings.HasSuffix(path.Dir(r.Path), m.Path):
		return path.Base(r.Path)
	}
	return m.Version
}
