package jsbuild

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// starts has the modules with which a program runs code outside of its own thread.
var starts = map[string]string{
	"node:child_process": "child processes", "node:cluster": "a cluster of processes", "node:worker_threads": "threads",
}

// starters records who imports those modules. Any goroutine may use it.
type starters struct {
	mu       sync.Mutex
	byModule map[string][]string
}

func (s *starters) add(module, importer string) {
	if starts[module] == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byModule == nil {
		s.byModule = map[string][]string{}
	}
	s.byModule[module] = append(s.byModule[module], ownerOf(importer))
}

// notes names the packages and files that import such a module, if the bundle still has it. A
// project can start its own code, and its log names any other program that it wants.
func (s *starters) notes(out bundle, settings *script.Settings) (notes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, module := range slices.Sorted(maps.Keys(s.byModule)) {
		if _, ok := out.Inputs[standIn+":"+module]; !ok {
			continue
		}
		owners := slices.Compact(slices.Sorted(slices.Values(s.byModule[module])))
		imported := ", but " + module + " is imported by " + strings.Join(owners, ", ")
		switch {
		case !settings.Process:
			notes = append(notes, "scripts can't start "+starts[module]+imported+
				"; turn off the features that need it, because they throw")
		case !settings.Project && module != "node:cluster": // that starts the main file
			notes = append(notes, "a bundle can start only its own main file in "+starts[module]+imported+
				"; if the app starts other files, deploy it with project")
		}
	}
	return notes
}
