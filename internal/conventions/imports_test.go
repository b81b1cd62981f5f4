package conventions

import (
	"cmp"
	"path"
	"strconv"
	"strings"
	"testing"
)

// The table of layers in docs/internals/architecture.md is the rule. Where two parts need each
// other, the lower one declares an interface.
func TestPartsImportOnlyLowerLayers(t *testing.T) {
	layers := map[string]int{}
	for _, row := range matches(t, "docs/internals/architecture.md", `(?m)^\| (\d+) \| ([^|]*) \|`) {
		for _, part := range codeSpan.FindAllStringSubmatch(row[2], -1) {
			layers[part[1]], _ = strconv.Atoi(row[1]) // it has only digits
		}
	}
	partOf := func(importPath string) string {
		dir := cmp.Or(strings.TrimPrefix(importPath[len(module):], "/"), "main.go")
		for layers[dir] == 0 && dir != "." {
			dir = path.Dir(dir)
		}
		return dir
	}
	for _, p := range packages(t) {
		from := partOf(p.ImportPath)
		if layers[from] == 0 {
			t.Errorf("%s is in no layer of docs/internals/architecture.md", p.ImportPath)
		}
		for _, imported := range p.Imports {
			if !strings.HasPrefix(imported, module+"/") {
				continue
			}
			if to := partOf(imported); to != from && layers[to] >= layers[from] {
				t.Errorf("%s of layer %d imports %s of layer %d", p.ImportPath, layers[from], imported, layers[to])
			}
		}
	}
}

func TestMapOfTheCodeNamesRealPaths(t *testing.T) {
	section := matches(t, "docs/internals/architecture.md", `(?s)## Map of the code(.*?)\n## `)[0][1]
	for _, m := range codeSpan.FindAllStringSubmatch(section, -1) {
		if strings.Contains(m[1], "/") && len(glob(t, strings.Replace(m[1], "NAME", "*", 1))) == 0 {
			t.Errorf("the map names %s, which doesn't exist", m[1])
		}
	}
}
