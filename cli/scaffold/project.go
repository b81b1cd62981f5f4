package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// IsProject reports whether a directory has a module of Go, or a server for Node.js.
func IsProject(dir string) bool { return isGoProject(dir) || readNodeProject(dir) != nil }

func isGoProject(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// project is what the source of a program suggests.
type project struct {
	programs []string // directories of package main, or a script
	files    []string // directories that the program seems to read
	imports  strings.Builder
	serve    bool // it seems to have a command of this name
}

// servers has the usual ports for the imports of some clients.
var servers = []struct {
	imports *regexp.Regexp
	port    int
}{
	{regexp.MustCompile(`smtp|mailyak|go-?mail|nodemailer`), 587},
	{regexp.MustCompile(`jackc/pgx|lib/pq|driver/postgres|"pg"|"postgres"`), 5432},
	{regexp.MustCompile(`mysql`), 3306},
	{regexp.MustCompile(`redis|redigo|valkey`), 6379},
}

// Adopt writes the app file for such a project. It returns the name of the app, and the project's
// programs, of which the file has the first one.
func Adopt(dir string) (app string, programs []string, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return "", nil, err
	}
	p := readNodeProject(dir)
	if p == nil || isGoProject(dir) {
		if p, err = readProject(os.DirFS(dir)); err != nil {
			return "", nil, err
		}
	}
	if len(p.programs) == 0 {
		return "", nil, rpc.Errorf(rpc.InvalidRequest,
			"%s has a go.mod, but no package main; for a new app, give a new directory", dir)
	}
	app = appName(filepath.Base(dir))
	rank := func(program string) int { // the highest one is most likely the server
		return slices.Index([]string{"api", "web", "server", app, "."}, path.Base(program))
	}
	slices.SortStableFunc(p.programs, func(a, b string) int { return rank(b) - rank(a) })
	name := filepath.Join(dir, "wasmatrix.yaml")
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666) //nolint:gosec // it is source
	if errors.Is(err, fs.ErrExist) {
		return "", nil, rpc.Errorf(rpc.InvalidRequest, "%s already has wasmatrix.yaml; for a new app, give a new directory", dir)
	} else if err != nil {
		return "", nil, err
	}
	_, err = file.WriteString(p.appFile(app))
	return app, p.programs, cmp.Or(err, file.Close())
}

var (
	skipped      = regexp.MustCompile(`^([._].+|vendor|testdata|node_modules)$`)
	serveCommand = regexp.MustCompile(`(Use|Name): +"serve\b|pocketbase\.New`)
)

func readProject(root fs.FS) (*project, error) {
	p := &project{}
	return p, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && skipped.MatchString(entry.Name()) {
			return fs.SkipDir // also one that can't be read, such as the data of a container
		}
		if entry.IsDir() || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		source, err := fs.ReadFile(root, name)
		file, _ := parser.ParseFile(token.NewFileSet(), name, string(source), parser.ImportsOnly) // the build reports mistakes
		for _, i := range file.Imports {
			p.imports.WriteString(i.Path.Value)
		}
		isProgram := file.Name.Name == "main" && !strings.Contains(string(source), "//go:build ignore")
		if program := strings.TrimSuffix("./"+path.Dir(name), "/."); isProgram && !slices.Contains(p.programs, program) {
			p.programs = append(p.programs, program)
		}
		p.serve = p.serve || serveCommand.Match(source)
		return err
	})
}

func (p *project) appFile(app string) string {
	text := fmt.Sprintf("app: %q\nprivate-subjects: true\ncomponents:\n  web:\n    module: %q\n", app, p.programs[0])
	if p.serve {
		text += "    args: [serve]\n"
	}
	if len(p.files) > 0 {
		text += "    files: # the bundle has only code; these are the directories that it reads\n"
	}
	for _, dir := range p.files {
		text += fmt.Sprintf("      - %q\n", dir+":/"+dir)
	}
	text += `    process: true # it runs once, all the time, with all requests
    volume: / # all files last, except for /tmp
    http: /
    capability:
      sql: [sql:read, sql:write] # its SQLite files are replicated databases
      http: [http:request] # to public hosts; add http:domain:HOST to allow only some
`
	var connections []string
	for _, s := range servers {
		if s.imports.MatchString(p.imports.String()) {
			connections = append(connections, fmt.Sprintf(`"tcp:connect:HOST:%d"`, s.port))
		}
	}
	if len(connections) > 0 {
		text += "      # tcp: [" + strings.Join(connections, ", ") + "] # name the servers that it uses\n"
	}
	return text
}
