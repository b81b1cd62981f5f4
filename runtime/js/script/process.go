package script

import (
	_ "embed"
	"slices"
	"strings"
)

// nodeExports has a line for each module of Node.js 22, with its exports. `make node-exports`
// records it.
//
//go:embed node-exports.txt
var nodeExports string

// ModulesOfNode returns the names of all modules that Node.js has, without the prefix node:.
func ModulesOfNode() (names []string) {
	for line := range strings.Lines(nodeExports) {
		module, _, _ := strings.Cut(line, " ")
		names = append(names, strings.TrimPrefix(module, "node:"))
	}
	return names
}

// ProcessExports is like [Exports] for a process, whose modules have all names of Node.js.
func ProcessExports(module string) ([]string, bool) {
	names, ok := Exports(module)
	for line := range strings.Lines(nodeExports) {
		if rest, found := strings.CutPrefix(line, module+" "); found {
			names = append(names, strings.Fields(strings.ReplaceAll(rest, "()", ""))...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), ok || module == "node:path/win32" || module == "node:sys"
}

// IsFunctionOfNode reports whether an export is a function or a class in Node.js.
func IsFunctionOfNode(module, name string) bool {
	for line := range strings.Lines(nodeExports) {
		if strings.HasPrefix(line, module+" ") {
			return strings.Contains(line, " "+name+"()")
		}
	}
	return false
}
