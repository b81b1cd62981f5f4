package gobuild

import (
	"cmp"
	"fmt"
	"maps"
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
	modules string
	advice  string
	mayWork bool // in a process
}{
	{"go.etcd.io/bbolt github.com/boltdb/bolt github.com/cockroachdb/pebble github.com/syndtr/goleveldb", mapsFiles, true},
	{"github.com/dgraph-io/badger", mapsFiles, false},
	{"modernc.org/libc", throughSQL, true},
	{"zombiezen.com/go/sqlite crawshaw.io/sqlite github.com/tursodatabase/go-libsql", throughSQL, false},
	{"github.com/marcboeker/go-duckdb github.com/duckdb/duckdb-go", "it needs cgo; " + throughSQL, false},
	{
		"github.com/davidbyttow/govips github.com/h2non/bimg gopkg.in/gographics/imagick github.com/kolesa-team/go-webp",
		"it needs cgo; use golang.org/x/image, or github.com/disintegration/imaging", false,
	},
	{"github.com/confluentinc/confluent-kafka-go", "it needs cgo; use github.com/twmb/franz-go", false},
	{
		"github.com/creack/pty github.com/u2takey/ffmpeg-go github.com/SebastiaanKlippert/go-wkhtmltopdf",
		"a guest can't start programs; run that program on another server, and call it over HTTP", false,
	},
}

const (
	mapsFiles  = "only a process can map files into memory, and only to read them; keep the data in SQLite or in the capability kv"
	throughSQL = "use SQLite through database/sql, with modernc.org/sqlite, mattn/go-sqlite3 or ncruces/go-sqlite3"
)

// Alternative returns what to do about a well-known package that may fail in a guest, or "". It
// reports whether the package may work in a process.
func Alternative(importPath string) (advice string, mayWork bool) {
	for _, a := range alternatives {
		if slices.ContainsFunc(strings.Fields(a.modules), func(module string) bool { return strings.HasPrefix(importPath, module) }) {
			return a.advice, a.mayWork
		}
	}
	return "", true
}

// explain returns the output of a failed build, and for each package that can't be built for WASI,
// who imports it and what to do.
func explain(p *program, output string) string {
	lines := strings.Split(output, "\n")
	if len(lines) > mostLines {
		lines = append(lines[:mostLines], fmt.Sprintf("… and %d more lines", len(lines)-mostLines))
	}
	failed := errorsByPackage(output)
	var advice []string
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		if pkg := p.find(name); pkg != nil {
			advice = append(advice, adviseOn(p, pkg, failed[name])...)
		}
	}
	if strings.Contains(output, sdkPath+"/wasmprocess") {
		advice = append(advice, "a process needs a newer SDK: run `go get "+sdkPath+"@latest`")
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

// errorsByPackage splits the output of a failed build.
func errorsByPackage(output string) map[string]string {
	all, end := map[string]string{}, len(output)
	for _, match := range slices.Backward(failedPackage.FindAllStringSubmatchIndex(output, -1)) {
		all[string(failedPackage.ExpandString(nil, "$1$2", output, match))], end = output[match[0]:end], match[0]
	}
	return all
}

const driverAdvice = "SQLite runs on the nodes, so its drivers have only database/sql, their errors, hooks for new connections " +
	"and scalar functions"

// adviseOn returns advice for the errors of one package, unless they are the program's own
// mistakes.
func adviseOn(p *program, pkg *listed, errors string) []string {
	advice, _ := Alternative(pkg.ImportPath)
	const exclude = "use it only in files with `//go:build !wasip1`"
	switch {
	case advice != "":
	case lacksInDriver.MatchString(errors):
		advice = driverAdvice
	case pkg.Module == nil:
		advice = "this version of Go is too new for this wasmatrix; update it, or set GOTOOLCHAIN"
	case pkg.isOwn() && !needsSystem.MatchString(errors):
		return nil
	case pkg.isOwn():
		advice = "WASI has no cgo, and lacks some types of Linux; keep such code in files with `//go:build !wasip1`"
	default:
		advice = fmt.Sprintf("a newer version may support it: try `go get %s@latest`, or %s", pkg.Module.Path, exclude)
	}
	chain := p.pathBetween(p.main().ImportPath, pkg.ImportPath)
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
