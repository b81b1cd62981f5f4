package jsbuild

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/js/wasm"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// Packages such as undici have WebAssembly in a string. A project's script imports the small ones
// of those modules, and runtime/js/wasm finds them by the hash of their bytes. So no request waits
// for their compiler.

// The node compiles these modules even if the project never uses them.
const mostEmbedded, mostEmbeddedBytes = 32, 1 << 20

var wasmInBase64 = regexp.MustCompile(`AGFzbQEAAA[A-Za-z0-9+/]+`)

// addEmbedded adds the modules in a project's bundle to its script, the smallest first.
func (b *bundler) addEmbedded(s *script.Script) error {
	texts, err := parsersOfUndici(os.DirFS(b.Dir))
	if err != nil {
		return invalid("read the project: %w", err)
	}
	texts = append(texts, wasmInBase64.FindAllString(string(s.Source), -1)...)
	slices.SortFunc(texts, func(x, y string) int { return cmp.Or(len(x)-len(y), strings.Compare(x, y)) })
	count, size := 0, 0
	for _, text := range slices.Compact(texts) {
		module, err := base64.RawStdEncoding.DecodeString(text)
		if err != nil || count == mostEmbedded || size+len(module) > mostEmbeddedBytes || !canCompile(module) {
			continue
		}
		count, size = count+1, size+len(module)
		s.Imported = append(s.Imported, script.File{Name: fmt.Sprintf("sha256:%x", sha256.Sum256(module)), Content: module})
	}
	return nil
}

// parsersOfUndici returns the modules of each installed undici. The bundle lacks them if only a
// computed path leads there, as with an autoloader.
func parsersOfUndici(project fs.FS) (texts []string, err error) {
	for _, within := range []string{"", "*/node_modules/", "@*/*/node_modules/", ".pnpm/undici@*/node_modules/"} {
		names, _ := fs.Glob(project, "node_modules/"+within+"undici/lib/llhttp/llhttp-wasm.js") // the pattern is valid
		for _, name := range names {
			source, err := fs.ReadFile(project, name)
			if err != nil {
				return nil, fmt.Errorf("find the parser of undici: %w", err)
			}
			texts = append(texts, wasmInBase64.FindAllString(string(source), -1)...)
		}
	}
	return texts, nil
}

// canCompile reports whether nodes have all that a module needs. Packages often have a second one
// for older engines.
func canCompile(module []byte) bool {
	_, err := meter.RewriteWith(module, 0)
	return err == nil && wasm.Check(module) == nil
}
