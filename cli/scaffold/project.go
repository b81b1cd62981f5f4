package scaffold

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// IsProject reports whether a directory has a module of Go, or a server for Node.js.
func IsProject(dir string) bool { return IsGoProject(dir) || readNodeProject(dir) != nil }

// IsGoProject reports whether a directory has a module of Go, at its top or beside a front end.
func IsGoProject(dir string) bool {
	isModule := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name, "go.mod"))
		return err == nil
	}
	return isModule(".") || slices.ContainsFunc([]string{"backend", "server", "api", "src"}, isModule) && readNodeProject(dir) == nil
}

// project is what the source of a program suggests.
type project struct {
	Adopted

	tags, args []string
	env        map[string]string
	files      []string // as in the app file
	mkdir      []string
	volume     string // "" stands for /
	imports    strings.Builder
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

// Choices are what the user says about a project. All fields are optional.
type Choices struct {
	// Module is the directory of a Go program, and Dockerfile a file or "none". Both are relative to
	// the project.
	Module, Dockerfile string
	// Ask returns the one of several programs that the user chooses, or "".
	Ask func(programs []string) string
}

// Adopted describes the app file of a project.
type Adopted struct {
	App, Module string
	Dockerfile  string // "" if none was read
	// Notes say what the user should check. The app file has them as comments.
	Notes []string
}

// Adopt writes the app file for such a project.
func Adopt(dir string, choices Choices) (_ *Adopted, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	for _, name := range []string{"wasmatrix.yaml", "wasmatrix.yml"} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return nil, invalid("%s already has %s; for a new app, give a new directory", dir, name)
		}
	}
	p := readNodeProject(dir)
	if p == nil || IsGoProject(dir) {
		if p, err = readGoProject(dir, choices); err != nil {
			return nil, err
		}
	}
	p.App = appName(filepath.Base(dir))
	var made creation
	if err := made.write(filepath.Join(dir, "wasmatrix.yaml"), []byte(p.appFile())); err != nil {
		return nil, errors.Join(err, made.undo())
	}
	return &p.Adopted, nil
}

func (p *project) notef(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *project) appFile() (text string) {
	for _, note := range p.Notes {
		text += "# " + strings.Join(strings.FieldsFunc(strings.ToValidUTF8(note, "?"), isUnprintable), " ") + "\n"
	}
	text += fmt.Sprintf("app: %q\nprivate-subjects: true\ncomponents:\n  web:\n    module: %s\n", p.App, quoted(p.Module))
	text += list("build-tags", p.tags) + list("args", p.args)
	if len(p.env) > 0 {
		text += "    env:\n"
	}
	for _, name := range slices.Sorted(maps.Keys(p.env)) {
		text += fmt.Sprintf("      %s: %s\n", scalar(name), quoted(p.env[name]))
	}
	if len(p.files) > 0 {
		text += "    files: # the module has only code; these are the files that it reads\n"
	}
	for _, mount := range p.files {
		text += "      - " + quoted(mount) + "\n"
	}
	text += list("mkdir", p.mkdir) + "    process: true # it runs once, all the time, with all requests\n"
	if p.volume == "" {
		text += "    volume: / # all files last, except for /tmp\n"
	} else {
		text += "    volume: " + scalar(p.volume) + " # only the files in this directory last\n"
	}
	text += `    http: /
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

// list returns the line of a setting, or "" if it has no values.
func list(setting string, values []string) string {
	if len(values) == 0 {
		return ""
	}
	var words []string
	for _, value := range values {
		words = append(words, scalar(value))
	}
	return "    " + setting + ": [" + strings.Join(words, ", ") + "]\n"
}

var plainScalar = regexp.MustCompile(`^-*[A-Za-z/][\w/.=-]*$`)

func scalar(value string) string {
	if plainScalar.MatchString(value) && !strings.EqualFold(value, "null") {
		return value
	}
	return quoted(value)
}

// quoted returns a string of YAML in which the app file's parser finds no variables.
func quoted(value string) string { return strconv.Quote(strings.ReplaceAll(value, "$", "$$")) }

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}
