package gobuild

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// mostLines is how many lines of Go's output an error shows.
const mostLines = 20

var (
	// failedPackage matches how Go names a package that it can't compile or find files for.
	failedPackage = regexp.MustCompile(`(?m)^# (\S+)$|(?:imports|package) (\S+): build constraints exclude all Go files`)
	// needsSystem matches errors of code that uses what WASI lacks.
	needsSystem = regexp.MustCompile(`\b(syscall|unix|windows|C)\.[A-Za-z]|build constraints exclude`)
	// lacksInDriver matches errors of code that uses more of an SQLite driver than its stand-in has.
	lacksInDriver = regexp.MustCompile(`\b(sqlite3?|gosqlite)\.[A-Z]|go-sqlite3|modernc\.org/sqlite`)
)

// alternatives has advice for modules that need files, threads or processes of a real host.
var alternatives = []struct {
	modules []string
	advice  string
}{
	{
		[]string{"go.etcd.io/bbolt", "github.com/boltdb/bolt", "github.com/dgraph-io/badger", "github.com/cockroachdb/pebble",
			"github.com/syndtr/goleveldb"},
		"guests have no disk that lasts; keep the data in SQLite or in the capability kv",
	},
	{
		[]string{"modernc.org/libc", "zombiezen.com/go/sqlite", "crawshaw.io/sqlite", "github.com/tursodatabase/go-libsql"},
		"use SQLite through database/sql, with modernc.org/sqlite, mattn/go-sqlite3 or ncruces/go-sqlite3",
	},
	{[]string{"github.com/valyala/fasthttp", "github.com/valyala/tcplisten"}, "only servers that use net/http get requests"},
}

// explain returns the output of a failed build, and for each package that can't be built for WASI,
// who imports it and what to do.
func explain(p *program, output string) string {
	lines := strings.Split(output, "\n")
	if len(lines) > mostLines {
		lines = append(lines[:mostLines], fmt.Sprintf("… and %d more lines", len(lines)-mostLines))
	}
	failed := failedPackage.FindAllStringSubmatchIndex(output, -1)
	var advice []string
	for n, match := range failed {
		end := len(output)
		if n+1 < len(failed) {
			end = failed[n+1][0]
		}
		name := string(failedPackage.ExpandString(nil, "$1$2", output, match))
		if pkg := p.find(name); pkg != nil {
			advice = append(advice, adviseOn(p, pkg, output[match[0]:end])...)
		}
	}
	for _, d := range drivers {
		if len(failed) == 0 && strings.Contains(output, "package "+d.module+"/") {
			advice = append(advice, driverAdvice)
		}
	}
	if strings.Contains(output, "cannot find module providing package "+sdkPath) {
		advice = append(advice, "these packages of the SDK aren't vendored: import them with _, and run `go mod vendor`")
	}
	return strings.Join(slices.Concat(lines, advice), "\n")
}

const driverAdvice = "SQLite runs on the nodes, so its drivers have only database/sql and their errors: " +
	"no hooks, extensions or functions in Go"

// adviseOn returns advice for the errors of one package, unless they are the program's own
// mistakes.
func adviseOn(p *program, pkg *listed, errors string) []string {
	var advice string
	for _, a := range alternatives {
		if slices.ContainsFunc(a.modules, func(module string) bool { return strings.HasPrefix(pkg.ImportPath, module) }) {
			advice = a.advice
		}
	}
	const exclude = "use it only in files with `//go:build !wasip1`"
	switch {
	case advice != "":
	case lacksInDriver.MatchString(errors):
		advice = driverAdvice
	case pkg.isOwn() && !needsSystem.MatchString(errors), pkg.Module == nil:
		return nil
	case pkg.isOwn():
		advice = "WASI has no cgo, processes, signals or file locks; keep such code in files with `//go:build !wasip1`"
	default:
		advice = fmt.Sprintf("a newer version may support it: try `go get %s@latest`, or %s", pkg.Module.Path, exclude)
	}
	chain := p.pathTo(pkg.ImportPath)
	return []string{fmt.Sprintf("package %s can't be built for wasip1 (%s): %s",
		pkg.ImportPath, cmp.Or(importers(chain), "it is the program itself"), advice)}
}

// importers describes a chain of imports, from its end.
func importers(chain []string) string {
	if len(chain) < 2 {
		return ""
	}
	chain = slices.Clone(chain[:len(chain)-1])
	slices.Reverse(chain)
	return "imported by " + strings.Join(chain, ", from ")
}
