package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/wasmatrix/wasmatrix/builder/compose"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// IsProject reports whether a directory has a module of Go, a package for Node.js, or a Cargo
// project. A Dockerfile may build the package of a subdirectory.
func IsProject(dir string) bool {
	return IsGoProject(dir) || hasPackages(dir) || IsRustProject(dir)
}

// hasPackages reports whether a directory is a package of Node.js, or has some and a Dockerfile.
func hasPackages(dir string) bool {
	packages, _ := fs.Glob(os.DirFS(dir), "[^.]*/package.json") // the pattern is valid
	return isNodeProject(dir) || len(packages) > 0 && CheckUnused(dir) != nil && len(findDockerfiles(dir)) > 0
}

// IsGoProject reports whether a directory has a module of Go, at its top or beside a front end.
func IsGoProject(dir string) bool {
	isModule := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name, "go.mod"))
		return err == nil
	}
	return isModule(".") || slices.ContainsFunc([]string{"backend", "server", "api", "src"}, isModule) && !hasNodeServer(dir) ||
		startsGoBuild(dir)
}

// project is what the source of a program suggests.
type project struct {
	Adopted

	dir     string // on this machine
	server  program
	steps   []program // they run before the server
	builds  []buildLine
	tags    []string
	linked  []string // the build-variables
	files   []string // as in the app file
	mkdir   []string
	volume  string   // "" stands for /
	check   string   // the path of http-check
	embeds  []string // the patterns of go:embed
	imports string   // the quoted names of what the server imports

	isWASI, isHandler bool     // the module is a finished component, and exports a handler of wasi:http
	watched           []string // the sources of its build

	deployed    string   // the directory that all components get, or ""
	serverDir   string   // replaces it for the server
	serverFiles []string // in addition to files
	omitsDev    bool     // deployed goes without the packages for development

	migrations, database, stopSignal string        // as in the app file
	stopTimeout                      time.Duration // 0 for the default

	service compose.Service
	omitted []string          // the variables of env files that only Compose reads
	mounted []string          // the directories in which a container has its data
	secrets []string          // names of variables
	ignored []string          // the lines of .wasmatrixignore
	created map[string]string // further files, by name
}

// program is a command as a guest runs it.
type program struct {
	module, dir string
	args        []string
	env         map[string]string
	layout      layout // the one in which a module of JavaScript is in its place

	envFiles   []string // later ones win
	ownSecrets []string // the variables of a step whose values the server must not get
	migrates   bool     // it applies pending migrations, and does nothing else
	onRequest  bool     // releases skip this step
	unless     string   // releases skip this step if the volume has this file
}

// servers has the usual ports for the imports of some clients.
var servers = []struct {
	imports *regexp.Regexp
	port    int
}{
	{regexp.MustCompile(`smtp|mailyak|go-?mail|nodemailer`), 587},
	{regexp.MustCompile(`jackc/pgx|lib/pq|driver/postgres|"pg"|"postgres"`), 5432},
	{regexp.MustCompile(`mysql`), 3306},
	{regexp.MustCompile(`mongo`), 27017},
	{regexp.MustCompile(`redis|redigo|valkey`), 6379},
}

// Choices are what the user says about a project. All fields are optional.
type Choices struct {
	// Module is the directory of a Go program or the name of one in Rust, and Dockerfile a file or
	// "none". Paths are relative to the project.
	Module, Dockerfile string
	// Service is the name of one in the Compose file, or "none".
	Service string
	// RustVersion is the minor version of the user's compiler.
	RustVersion int
	// Ask returns the one of several programs that the user chooses, or "".
	Ask func(programs []string) string
}

// Adopted describes the app file of a project.
type Adopted struct {
	App, Module string
	Dockerfile  string // "" if none was read
	Needs       string // tools that the Builds run indirectly, for package toolchain
	// Notes say what the user should check. The app file has them as comments.
	Notes []string
	// Builds are shell commands. EnvFiles have the values of the secrets, and Data are the uploads and
	// databases that exist. Both are relative to the project.
	Builds, EnvFiles, Data []string
	HasDatabases           bool // among the Data
	// Unset has the secrets for which no env file has a value that is meant for production.
	Unset []string
	// HasComposeValues is set if init has written [ComposeEnvFile]. InsertsValues is set if each
	// deploy needs that file, because the app file refers to its variables.
	HasComposeValues, InsertsValues bool

	guestDir    string            // where the guest expects the project's data; "" stands for /
	dataTargets map[string]string // the guest's paths for directories of data that are elsewhere
	afterCopy   []string          // commands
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
	p := &project{dir: dir, Adopted: Adopted{App: appName(filepath.Base(dir))}}
	switch {
	case IsRustProject(dir):
		p, err = readRustProject(*p, choices)
	case !IsGoProject(dir) && IsProject(dir):
		p, err = readNodeProject(*p, choices)
	default:
		p, err = readGoProject(*p, choices)
	}
	if err != nil {
		return nil, err
	}
	p.Module, p.Builds = p.server.module, p.buildLines()
	p.checkMounts()
	p.noteUnreadCompose(choices)
	values, err := p.takePrivateValues()
	if err != nil {
		return nil, err
	}
	p.noteExamples()
	for _, name := range slices.Sorted(maps.Keys(p.created)) {
		if p.resolve(name) != name {
			return nil, invalid("init must write %s, but a link leads that path elsewhere; remove the link. Nothing was created", name)
		}
		if text, err := os.ReadFile(p.local(name)); err == nil && isBelow(writtenDir, name) && string(text) != p.created[name] {
			p.imageNotef("it has another text for %s, but your file stays; to replace that, delete it and run init again", name)
		}
	}
	var made creation
	if err := p.writePrivateValues(&made, values); err != nil {
		return nil, errors.Join(err, made.undo())
	}
	if len(p.ignored) > 0 {
		switch err := made.write(filepath.Join(dir, ignoreFile), []byte(strings.Join(p.ignored, "\n")+"\n")); {
		case errors.Is(err, os.ErrExist):
			p.notef("check that %s has these lines: %s", ignoreFile, strings.Join(p.ignored, " "))
		case err != nil:
			return nil, errors.Join(err, made.undo())
		default:
			p.notef("%s keeps these files out of deploys, except those with !: %s", ignoreFile, strings.Join(p.ignored, " "))
		}
	}
	for name, text := range p.created {
		if err := made.write(p.local(name), []byte(text)); err != nil && !errors.Is(err, os.ErrExist) {
			return nil, errors.Join(err, made.undo())
		}
	}
	if err := made.write(filepath.Join(dir, "wasmatrix.yaml"), []byte(p.appFile())); err != nil {
		return nil, errors.Join(err, made.undo())
	}
	return &p.Adopted, nil
}

// create adds a file that Adopt writes, unless it exists.
func (p *project) create(name, text string) {
	if p.created == nil {
		p.created = map[string]string{}
	}
	p.created[name] = text
}

func (p *project) local(name string) string { return filepath.Join(p.dir, name) }

func (p *project) has(name string) bool {
	_, err := os.Stat(p.local(name))
	return err == nil
}

func (p *project) isDir(name string) bool {
	info, err := os.Stat(p.local(name))
	return err == nil && info.IsDir()
}

// programs returns the server and the steps.
func (p *project) programs() []*program {
	all := []*program{&p.server}
	for n := range p.steps {
		all = append(all, &p.steps[n])
	}
	return all
}

func (p *project) notef(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, note) {
		p.Notes = append(p.Notes, note)
	}
}

func (p *project) appFile() (text string) {
	_, copyData := p.Commands()
	if len(copyData) > 0 {
		copyData = slices.Insert(copyData, 0, "after the first deploy, copy the existing data in:")
	}
	for _, note := range slices.Concat(p.Notes, copyData) {
		text += "# " + strings.Join(strings.FieldsFunc(strings.ToValidUTF8(note, "?"), isUnprintable), " ") + "\n"
	}
	text += fmt.Sprintf("app: %q\nid: %q # tells this project from others with the same name\nprivate-subjects: true\n",
		p.App, newID())
	if p.migrations != "" {
		text += "migrations: " + scalar(p.migrations) + " # each deploy applies the pending ones\n"
	}
	text += "components:\n  web:\n    module: " + quoted(p.Module) + "\n"
	if len(p.Builds) > 0 {
		text += fmt.Sprintf("    build: %q\n", strings.Join(p.Builds, " && "))
	}
	text += list("watch", p.watched)
	role := "http: /"
	if p.check != "" {
		role += "\n    http-check: " + p.withReferences(scalar(p.markSecrets(p.check)[0]))
	}
	text += p.settings(p.server, role)
	for n, step := range p.steps {
		text += fmt.Sprintf("  step-%d:\n    module: %s\n", n+1, quoted(step.module))
		text += p.settings(step, "release-step: true")
		if step.unless != "" {
			text += "    unless-exists: " + scalar(step.unless) + "\n"
		}
		if step.onRequest {
			text += "    count: 0 # remove this line to run the step for each release\n"
		}
		if len(step.ownSecrets) > 0 {
			text += "    secret:\n"
		}
		for _, name := range step.ownSecrets {
			text += fmt.Sprintf("      %s: %s\n", scalar(name), scalar(stepSecret(p.App, n, name)))
		}
	}
	return text
}

func stepName(app string, index int) string { return fmt.Sprintf("%s.step-%d", app, index+1) }

func stepSecret(app string, index int, variable string) string {
	return stepName(app, index) + "." + variable
}

// settings returns the rest of a component. The role is the line that makes it a server or a step.
func (p *project) settings(of program, role string) string {
	text, env := list("build-tags", p.tags), map[string]string{}
	text += list("build-variables", p.linked) + p.withReferences(list("args", p.markSecrets(of.args...)))
	maps.Copy(env, of.env)
	if of.dir != "/" && p.deployed == "" || of.dir != projectDir && p.deployed != "" {
		env["PWD"] = of.dir
	}
	if len(env) > 0 {
		text += "    env:\n"
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		text += fmt.Sprintf("      %s: %s\n", scalar(name), p.withReferences(quoted(p.markSecrets(env[name])[0])))
	}
	text += list("app-secrets", only(p.secrets, func(name string) bool {
		return env[name] == "" && !slices.Contains(of.ownSecrets, name)
	}))
	isServer, dir, mounts := strings.HasPrefix(role, "http"), p.deployed, p.files
	if isServer {
		text += list("omit-env", p.omitted)
		dir, mounts = cmp.Or(p.serverDir, dir), slices.Concat(mounts, p.serverFiles)
	}
	if dir != "" {
		text += "    project: " + plainPath(dir) + " # the process sees these files in " + projectDir + "\n"
	}
	if dir != "" && dir == p.deployed && p.omitsDev {
		text += "    omit-dev: true # packages for development aren't deployed\n"
	}
	if len(mounts) > 0 {
		text += "    files: # the files that the program reads; the module contains only code\n"
	}
	for _, mount := range mounts {
		text += "      - " + quoted(mount) + "\n"
	}
	if p.isHandler {
		return text + "    " + role + "\n" + p.grants()
	}
	text += list("mkdir", p.mkdir) + "    process: true"
	if isServer {
		text += " # one long-running process handles all requests"
	}
	text += "\n"
	if isServer && !p.isWASI {
		text += "    early-commits: true # it continues while commits are stored, and its responses wait for them\n"
	}
	if p.volume == "" {
		text += "    volume: / # all files are persistent, except those in /tmp\n"
	} else {
		text += "    volume: " + scalar(p.volume) + " # only the files in this directory are persistent\n"
	}
	if isServer {
		text += "    writable-files: true # the program can change its deployed files, and the volume keeps the changes\n"
	}
	if isServer && p.stopSignal != "" {
		text += "    stop-signal: " + p.stopSignal + "\n"
	}
	if isServer && p.stopTimeout != 0 {
		text += "    stop-timeout: " + p.stopTimeout.String() + "\n"
	}
	if isServer && p.database != "" {
		text += "    database: " + scalar(p.database) + " # the file that gets the migrations\n"
	}
	return text + "    " + role + "\n" + p.grants()
}

// grants returns the setting capability.
func (p *project) grants() string {
	text := "    capability:\n"
	if !p.isWASI {
		text += "      sql: [sql:read, sql:write] # the program's SQLite files are replicated databases\n"
	}
	text += "      http: [http:request] # to public hosts; add http:domain:HOST to allow only some\n"
	var connections []string
	for _, s := range servers {
		if s.imports.MatchString(p.imports) {
			connections = append(connections, fmt.Sprintf(`"tcp:connect:HOST:%d"`, s.port))
		}
	}
	if len(connections) > 0 {
		text += "      # tcp: [" + strings.Join(connections, ", ") + "] # name the servers that the program connects to\n"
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

func plainPath(name string) string {
	if plainWord.MatchString(name) && name[0] == '.' && !strings.Contains(name, ":") {
		return name
	}
	return scalar(name)
}

// quoted returns a string of YAML in which the app file's parser finds no variables.
func quoted(value string) string { return strconv.Quote(strings.ReplaceAll(value, "$", "$$")) }

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}
