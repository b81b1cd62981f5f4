package upload

import (
	"path/filepath"
	"strings"
)

// NameFor derives an instance name from a module: its hash, or the base name of its file without
// invalid characters.
func NameFor(module string) string {
	if IsHash(module) {
		return "module-" + strings.TrimPrefix(module, HashPrefix)[:12]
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
