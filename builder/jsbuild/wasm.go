package jsbuild

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
)

// wasmFiles holds the WebAssembly that a build has read, by its path in the project.
type wasmFiles struct {
	mu  sync.Mutex
	all map[string][]byte
}

// load returns a module whose default export is the WebAssembly.Module of a file.
func (w *wasmFiles) load(path, name string) (api.OnLoadResult, error) {
	content, err := os.ReadFile(path)
	if err == nil {
		err = wasm.Check(content)
	}
	if err != nil {
		return api.OnLoadResult{}, fmt.Errorf("%s can't be imported: %w", name, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.all == nil {
		w.all = map[string][]byte{}
	}
	w.all[name] = content
	source := fmt.Sprintf("import open from %q; export default open(%q)", script.WebAssembly, name)
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
}

// in returns the files that a bundle imports.
func (w *wasmFiles) in(out bundle) (files []script.File) {
	inputs := slices.Collect(maps.Keys(out.Inputs))
	for _, name := range slices.Sorted(maps.Keys(w.all)) {
		if slices.ContainsFunc(inputs, func(input string) bool { return input == name || strings.HasPrefix(input, name+"?") }) {
			files = append(files, script.File{Name: name, Content: w.all[name]})
		}
	}
	return files
}
