package upload

import (
	"path/filepath"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/oci"
)

// NameFor derives an instance name from a module: its hash, or the base name of its file or image
// without invalid characters.
func NameFor(module string) string {
	if IsHash(module) {
		return "module-" + strings.TrimPrefix(module, HashPrefix)[:12]
	}
	if ref, err := oci.Parse(module); err == nil && oci.Is(module) {
		module = ref.Repository + ".wasm" // so that a dot in its name doesn't begin an extension
	} else if absolute, err := filepath.Abs(module); err == nil && module != "" { // a directory may be "."
		module = absolute
	}
	base := strings.TrimSuffix(filepath.Base(module), filepath.Ext(module))
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' || r == '_' {
			return r
		}
		return '-'
	}, base)
	name = strings.Trim(name[:min(len(name), 64)], ".-_")
	if name == "" {
		return "module"
	}
	return name
}
