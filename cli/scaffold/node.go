package scaffold

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/dockerfile"
	"github.com/wasmatrix/wasmatrix/cli/jsbuild"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// projectDir is where a process sees its project.
const projectDir = "/app"

// startScripts are the usual names of the script for production, the likeliest first.
var startScripts = strings.Fields("start:prod start:production start prod")

var (
	runsScript = regexp.MustCompile(`\b(node|nodemon|tsx|ts-node)\s[^&|;]*`)
	isServer   = regexp.MustCompile(`\.listen\(|"(express|koa|fastify|@hapi/hapi|@hono/node-server|@nestjs/core|socket\.io)"`)
)

// manifest is a package.json.
type manifest struct {
	jsbuild.Manifest

	DevDependencies map[string]string `json:"devDependencies"`
	PackageManager  string            `json:"packageManager"`
	Bin             any               `json:"bin"` // a path, or paths by command
}

// nodeProject finds out how a package is built and started.
type nodeProject struct {
	project

	manifest manifest
	recipe   *recipe // may be nil
	// workspace is the path to the top of the workspace that has the project's packages, or "".
	workspace string
	followed  int // how many scripts were read
}

// isNodeProject reports whether a directory has a package other than a Worker or a Spin app.
func isNodeProject(dir string) bool {
	n := &nodeProject{project: project{dir: dir}}
	return n.has("package.json") && !slices.ContainsFunc(appFiles, n.has)
}

// hasNodeServer reports whether a directory has a package that is more than a front end.
func hasNodeServer(dir string) bool {
	n, err := openNodeProject(dir)
	return err == nil && isNodeProject(dir) && n.guessServer() != ""
}

func openNodeProject(dir string) (*nodeProject, error) {
	n := &nodeProject{project: project{dir: dir}}
	err := n.readJSON("package.json", &n.manifest)
	for name := range n.manifest.Dependencies {
		n.imports.WriteString(strconv.Quote(name))
	}
	return n, err
}

func readNodeProject(dir string) (*project, error) {
	n, err := openNodeProject(dir)
	if err != nil {
		return nil, invalid("%s", err)
	}
	n.App, n.guestDir, n.deployed = appName(filepath.Base(dir)), projectDir, "."
	n.workspace = n.findWorkspace()
	isBundle := n.workspace == "" && n.outsidePackage() != ""
	if n.manifest.Scripts["build"] != "" {
		n.Builds = []string{n.packageManager() + " run build"}
	}
	n.recipe = n.findRecipe()
	if err := n.followStart(); err != nil {
		if n.Module = n.guessServer(); n.Module == "" || errors.Is(err, errNotInstalled) {
			if members := strings.Join(n.patternsOf("."), ", "); members != "" {
				err = fmt.Errorf("this is the top of a workspace: run init in the server's own directory, among %s", members)
			}
			return nil, invalid("%s: %s. Nothing was created", filepath.Join(dir, "package.json"), err)
		}
		if !errors.Is(err, errNoStart) {
			n.notef("%s is a guess at the server's entry point: %s", n.Module, err)
		}
	}
	if !isBundle { // a bundle lacks the files of migrations
		n.takeMigrations()
	}
	if err := n.takeVariablesAndData(); err != nil {
		return nil, invalid("%s", err)
	}
	n.migrateCopies()
	n.keepBuilds()
	if r := n.recipe; r != nil && n.Module == r.module {
		if isBundle && r.project != "" {
			return nil, invalid("%s is installed outside of this directory, but not in a workspace around it, so init can't follow "+
				"a build of %s; write wasmatrix.yaml as docs/node.md shows. Nothing was created", n.outsidePackage(), r.uses)
		}
		n.followRecipe(r)
	}
	n.followPrisma()
	n.noteObstacles()
	switch {
	case isBundle:
		n.useBundle(n.outsidePackage())
	case n.workspace != "":
		n.joinWorkspace()
	case len(n.manifest.Dependencies) > 0 && !n.has("node_modules"):
		n.notef("run `%s install` before the deploy", n.packageManager())
	}
	if n.uses(svelteAdapter) && n.env["ORIGIN"] == "" && !slices.Contains(n.secrets, "ORIGIN") {
		n.notef("without HTTPS, SvelteKit refuses forms unless the variable ORIGIN has the app's URL")
	}
	if n.uses("express-session") && n.env["NODE_ENV"] == "" && !slices.Contains(n.secrets, "NODE_ENV") {
		n.notef("NODE_ENV is production after a deploy, so the app may accept logins only over HTTPS")
	}
	return &n.project, nil
}

const svelteAdapter = "@sveltejs/adapter-node"

var (
	errNoStart = errors.New("found no server; add a script such as \"start\": \"node server.js\", " +
		"or see docs/sites.md for a site without a server")
	errNotInstalled = errors.New("install the project's packages first, in its own directory")
)

// followStart takes the server from the start script's last command, and the steps and builds from
// the commands before it.
func (n *nodeProject) followStart() error {
	scripts := only(startScripts, func(s string) bool { return n.manifest.Scripts[s] != "" })
	if len(scripts) == 0 && n.recipe != nil {
		n.Module = n.recipe.module
		return nil
	}
	if len(scripts) == 0 {
		return errNoStart
	}
	all, err := n.expandScript(dockerfile.Command{Dir: projectDir, Env: map[string]string{"PORT": defaultPort}}, scripts[0], nil)
	if err != nil || len(all) == 0 {
		return cmp.Or(err, errNoStart)
	}
	before, last := all[:len(all)-1], all[len(all)-1]
	before = slices.DeleteFunc(before, func(c dockerfile.Command) bool { return n.takeBuild(c) || n.replacesPrisma(c) })
	if n.recipe != nil && slices.Contains(n.recipe.starts, last.Args[0]) {
		last.Args = []string{"node", n.recipe.module}
	}
	server, err := n.programOf(last)
	if n.EnvFiles = server.envFiles; err != nil {
		return fmt.Errorf("can't follow `%s` in the script %s: %w", shellLine(last.Args), scripts[0], err)
	}
	n.Module, n.args, n.env = server.module, server.args, server.env
	for _, c := range before {
		if c.Args[0] == "mkdir" && dockerfile.Known(c.Args...) && dockerfile.Known(c.Dir) {
			_, dirs := cutOptions(c.Args[1:], "-m")
			for _, dir := range dirs {
				if !path.IsAbs(dir) {
					dir = path.Join(c.Dir, dir)
				}
				n.mkdir = append(n.mkdir, dir)
			}
		} else if step, err := n.programOf(c); errors.Is(err, errNotInstalled) {
			return fmt.Errorf("can't find %s: %w", c.Args[0], err)
		} else if err != nil {
			n.notef("`%s` of the script %s is left out: %s", shellLine(c.Args), scripts[0], err)
		} else {
			n.steps = append(n.steps, step)
			n.notef("`%s` runs once for each release, and not at each start", shellLine(c.Args))
		}
	}
	return nil
}

// guessServer returns a file that looks like a server, or "".
func (n *nodeProject) guessServer() string {
	m := n.manifest
	started := strings.Fields(runsScript.FindString(m.Scripts["dev"]) + " " + runsScript.FindString(m.Scripts["start"]))
	slices.Reverse(started) // options come before the file
	for _, name := range append(started, m.Main, "server", "src/server", "index", "src/index", "app", "src/main") {
		entry := n.sourceFile(name)
		if source, err := os.ReadFile(n.local(entry)); err == nil && isServer.MatchString(string(source)+n.imports.String()) {
			return entry
		}
	}
	return ""
}

// sourceFile returns the script that a path with or without its extension names, or "".
func (n *nodeProject) sourceFile(name string) string {
	for _, ending := range []string{"", ".js", ".mjs", ".ts"} {
		if entry := path.Clean(name + ending); n.has(entry) && jsbuild.Is(n.local(entry)) {
			return entry
		}
	}
	return ""
}

// entry returns the file that `node NAME` runs, also if the build has yet to create it.
func (n *nodeProject) entry(name string) (string, error) {
	if name = path.Clean(strings.TrimPrefix(name, projectDir+"/")); !filepath.IsLocal(name) {
		return "", fmt.Errorf("%s is outside of the project", name)
	}
	if file := n.sourceFile(name); file != "" {
		return file, nil
	}
	var m manifest
	if n.readJSON(path.Join(name, "package.json"), &m) == nil {
		name = path.Join(name, m.Main)
	}
	switch file := cmp.Or(n.sourceFile(name), n.sourceFile(name+"/index")); {
	case file != "":
		return file, nil
	case strings.HasPrefix(name, "node_modules/") && !n.has("node_modules"):
		return "", errNotInstalled
	case len(n.Builds) == 0:
		return "", fmt.Errorf("%s is not a JavaScript file, and there is no build script that could create it", name)
	case jsbuild.Is(n.local(name)):
		return name, nil
	case strings.Contains(name, "/"):
		return name + ".js", nil
	}
	return path.Join(name, "index.js"), nil
}

// binary returns the file of a command that a dependency provides. It doesn't follow the links in
// node_modules/.bin, because pnpm and Windows have shell scripts there.
func (n *nodeProject) binary(command string) (string, error) {
	packages := slices.AppendSeq(slices.Collect(maps.Keys(n.manifest.Dependencies)), maps.Keys(n.manifest.DevDependencies))
	slices.Sort(packages)
	for _, name := range packages {
		var m manifest
		dir := n.installed(name)
		if err := n.readJSON(path.Join(dir, "package.json"), &m); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		files, ok := m.Bin.(map[string]any)
		if !ok {
			files = map[string]any{path.Base(name): m.Bin}
		}
		if file, ok := files[command].(string); ok && filepath.IsLocal(dir) {
			return n.entry(path.Join(dir, file))
		} else if ok {
			return path.Join(dir, file), nil
		}
	}
	if n.uses(command) && !n.has("node_modules/"+command) || n.uses(command+"-cli") && !n.has("node_modules/"+command+"-cli") {
		return "", errNotInstalled
	}
	return "", fmt.Errorf("no installed dependency has the command %s; a guest can run only `node FILE` and such commands", command)
}

func (n *nodeProject) packageManager() string {
	switch name, _, _ := strings.Cut(n.manifest.PackageManager, "@"); {
	case slices.Contains(packageManagers, name):
		return name
	case n.has(path.Join(n.workspace, "pnpm-lock.yaml")):
		return "pnpm"
	case n.has(path.Join(n.workspace, "yarn.lock")):
		return "yarn"
	case n.has(path.Join(n.workspace, "bun.lock")), n.has(path.Join(n.workspace, "bun.lockb")):
		return "bun"
	}
	return "npm"
}

func (n *nodeProject) uses(name string) bool {
	return n.manifest.Dependencies[name]+n.manifest.DevDependencies[name] != ""
}

// readJSON skips fields of an unexpected type, as npm does.
func (n *nodeProject) readJSON(name string, into any) error {
	text, err := textfile.Read(n.local(name))
	if err != nil {
		return err
	}
	err = json.Unmarshal([]byte(strings.TrimPrefix(string(text), "\ufeff")), into)
	if _, skipped := errors.AsType[*json.UnmarshalTypeError](err); err != nil && !skipped {
		return fmt.Errorf("read %s: %w", n.local(name), err)
	}
	return nil
}
