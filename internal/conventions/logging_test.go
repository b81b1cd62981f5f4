package conventions

import (
	"go/ast"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// People and programs that search logs need the same key for the same thing in every message.
func TestLogKeysAreDocumented(t *testing.T) {
	listed := map[string]bool{} // whether the key is used
	_, keys, _ := strings.Cut(read(t, "docs/reference/node-logs.md"), "## Keys")
	row := regexp.MustCompile("(?m)^\\| `([a-z0-9_]+)` \\|")
	for _, m := range row.FindAllStringSubmatch(keys, -1) {
		listed[m[1]] = false
	}
	for _, p := range packages(t) {
		if regexp.MustCompile(`^/(e2e|bench|examples|sdk|internal/guest)`).MatchString(p.ImportPath[len(module):]) {
			continue // not part of a node
		}
		for _, name := range p.GoFiles {
			path := filepath.Join(p.Dir, name)
			for _, k := range logKeys(parse(t, path, 0)) {
				if _, ok := listed[k]; !ok {
					t.Errorf("%s uses the log key %q, which docs/reference/node-logs.md doesn't list: use a listed one, or add it",
						path, k)
				}
				listed[k] = true
			}
		}
	}
	for _, k := range slices.Sorted(maps.Keys(listed)) {
		if !listed[k] {
			t.Errorf("docs/reference/node-logs.md lists the key %q, which is not used", k)
		}
	}
	if len(listed) < 10 {
		t.Errorf("only %d keys are listed: does this test still read the right page?", len(listed))
	}
}

// logKeys returns the log keys in a file.
func logKeys(file *ast.File) []string {
	var keys []string
	ast.Inspect(file, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		switch on := lastName(method.X); {
		case on == "slog" && slices.Contains(slogAttributes, method.Sel.Name):
			keys = append(keys, literal(call.Args[0]))
		case strings.HasSuffix(strings.ToLower(on), "log"):
			rest := call.Args[min(beforeKeys[method.Sel.Name], len(call.Args)):]
			if _, logs := beforeKeys[method.Sel.Name]; !logs || call.Ellipsis != token.NoPos {
				break // the attributes are checked where they are created
			}
			for len(rest) > 0 {
				if _, attribute := rest[0].(*ast.CallExpr); attribute {
					rest = rest[1:]
					continue
				}
				keys = append(keys, literal(rest[0]))
				rest = rest[min(2, len(rest)):]
			}
		}
		return true
	})
	return keys
}

// slogAttributes are the functions of slog that return an attribute.
var slogAttributes = []string{
	"String", "Int", "Int64", "Uint64", "Float64", "Bool", "Time", "Duration", "Any", "Group",
}

// beforeKeys is the number of arguments before the keys and values, for each method of a logger.
var beforeKeys = map[string]int{
	"With": 0, "Debug": 1, "Info": 1, "Warn": 1, "Error": 1,
	"DebugContext": 2, "InfoContext": 2, "WarnContext": 2, "ErrorContext": 2, "Log": 3, "LogAttrs": 3,
}

func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

func literal(x ast.Expr) string {
	if l, ok := x.(*ast.BasicLit); ok {
		if s, err := strconv.Unquote(l.Value); err == nil {
			return s
		}
	}
	return "(not a literal)"
}
