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
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// projectDir is where a process sees its project.
const projectDir = "/app"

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

	Prisma struct{ Seed string } `json:"prisma"`
}

// nodeProject finds out how a package is built and started.
type nodeProject struct {
	project

	// image is the one of the Dockerfile, or else one that has the project in projectDir. Commands
	// have its paths until takeImage has run.
	image    *dockerfile.Image
	startDir string // the image's directory in which the server starts

	pkg      string // the directory of the server's package.json
	manifest manifest
	// workspace is the path to the top of the workspace that has the project's packages, or "".
	workspace  string
	followed   int // how many scripts were read
	imageSteps int // how many of the steps the container runs, too
}

// isNodeProject reports whether a directory has a package other than a Worker or a Spin app.
func isNodeProject(dir string) bool {
	n := &nodeProject{project: project{dir: dir}}
	return n.has("package.json") && !slices.ContainsFunc(appFiles, n.has)
}

// hasNodeServer reports whether a directory has a package that is more than a front end.
func hasNodeServer(dir string) bool {
	n, err := openNodeProject(project{dir: dir})
	return err == nil && isNodeProject(dir) && n.guessServer() != ""
}

func openNodeProject(base project) (*nodeProject, error) {
	n := &nodeProject{project: base, pkg: "."}
	return n, n.readJSON("package.json", &n.manifest)
}

func readNodeProject(base project, choices Choices) (*project, error) {
	top, err := openNodeProject(base)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, invalid("%s", err)
	}
	top.guestDir, top.deployed, top.workspace = projectDir, ".", top.findWorkspace()
	n, err := top.findServer(choices)
	if errors.Is(err, errNoStart) && !top.has("package.json") {
		return nil, CheckUnused(top.dir)
	} else if errors.Is(err, errCompose) {
		return nil, err
	} else if err != nil {
		return nil, invalid("%s: %s. Nothing was created", top.local("package.json"), err)
	}
	n.imageSteps = len(n.steps)
	isBundle := n.workspace == "" && n.outsidePackage() != ""
	if !isBundle { // a bundle lacks the files of migrations
		n.takeMigrations()
	}
	if r := n.findRecipe(); n.runs(r) {
		if isBundle && r.project != "" {
			return nil, invalid("%s is installed outside of this directory, but not in a workspace around it, so init can't follow "+
				"a build of %s; write wasmatrix.yaml as docs/guide/your-server.md shows. Nothing was created",
				n.outsidePackage(), r.uses)
		}
		n.followRecipe(r)
	}
	n.takeImage(n.image, cmp.Or(n.server.layout, layoutOf(projectDir, ".")))
	n.noteFixedPaths()
	n.findPrismaMigrations()
	if err := n.takeVariablesAndData(); err != nil {
		return nil, invalid("%s", err)
	}
	n.migrateCopies()
	n.followPrisma()
	n.followDrizzle()
	n.keepBuilds()
	n.trimPackages()
	if err := n.ignoreWhatTheImageLacks(); err != nil {
		return nil, invalid("%s", err)
	}
	n.files, n.serverFiles = n.mountsWithout(n.files, n.privatePaths()), n.mountsWithout(n.serverFiles, n.privatePaths())
	n.noteObstacles()
	n.imports = n.dependencies()
	switch {
	case isBundle:
		n.useBundle(n.outsidePackage())
	case n.workspace != "":
		n.joinWorkspace()
	}
	if n.uses(svelteAdapter) && n.server.env["ORIGIN"] == "" && !slices.Contains(n.secrets, "ORIGIN") {
		n.notef("without HTTPS, SvelteKit refuses forms unless the variable ORIGIN has the app's URL")
	}
	if n.uses("express-session") && cmp.Or(n.server.env["NODE_ENV"], "production") == "production" &&
		!slices.Contains(n.secrets, "NODE_ENV") {
		n.notef("NODE_ENV is production after a deploy, so the app may accept logins only over HTTPS")
	}
	return &n.project, nil
}

// dependencies returns the quoted names of the packages that the server needs.
func (n *nodeProject) dependencies() string {
	return fmt.Sprintf("%q", slices.Sorted(maps.Keys(n.manifest.Dependencies)))
}

// guessServer returns a file that looks like a server, or "".
func (n *nodeProject) guessServer() string {
	m := n.manifest
	started := strings.Fields(runsScript.FindString(m.Scripts["dev"]) + " " + runsScript.FindString(m.Scripts["start"]))
	slices.Reverse(started) // options come before the file
	for _, name := range append(started, m.Main, "server", "src/server", "index", "src/index", "app", "src/main") {
		entry := n.sourceFile(name)
		if source, err := os.ReadFile(n.local(entry)); err == nil && isServer.MatchString(string(source)+n.dependencies()) {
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

// takeEntry sets the module of a program that runs `node NAME`.
func (n *nodeProject) takeEntry(p *program, name string) (err error) {
	if !path.IsAbs(name) {
		name = path.Join(p.dir, name)
	}
	source := n.image.Locate(path.Clean(name))
	if before, below, ok := strings.Cut(name, "/node_modules/"); ok && n.packageAt(before) != "" {
		source = path.Join(n.packageAt(before), "node_modules", below)
	}
	if source == "" {
		return fmt.Errorf("%s doesn't come from the project", name)
	}
	p.layout = layoutOf(path.Clean(name), source)
	p.module, err = n.entry(source)
	return err
}

// entry returns the file that node runs for a path, also if the build has yet to create it.
func (n *nodeProject) entry(name string) (string, error) {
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
	case strings.Contains("/"+name, "/node_modules/") && n.installs() && jsbuild.Is(n.local(name)):
		return name, nil
	case strings.HasPrefix(name, "node_modules/") && !n.has("node_modules"):
		return "", errNotInstalled
	case !n.buildsWithNode():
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
	var lock struct{ Packages map[string]manifest }
	_ = n.readJSON(path.Join(n.pkg, "package-lock.json"), &lock) // it stands in for packages that the build installs
	for _, name := range packages {
		var m manifest
		dir := n.installed(name)
		if err := n.readJSON(path.Join(dir, "package.json"), &m); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if m.Bin == nil && n.installs() {
			m = lock.Packages["node_modules/"+name]
		}
		files, ok := m.Bin.(map[string]any)
		if !ok {
			files = map[string]any{path.Base(name): m.Bin}
		}
		if file, ok := files[command].(string); ok && filepath.IsLocal(dir) && n.has(dir) {
			return n.entry(path.Join(dir, file))
		} else if ok {
			return path.Join(dir, file), nil
		}
	}
	if n.uses(command) && !n.has(n.installed(command)) || n.uses(command+"-cli") && !n.has(n.installed(command+"-cli")) {
		return "", errNotInstalled
	}
	return "", fmt.Errorf("no installed dependency has the command %s; a guest can run only `node FILE` and such commands", command)
}

// installs reports whether the build installs the server's packages.
func (n *nodeProject) installs() bool {
	return slices.ContainsFunc(n.builds, func(b buildLine) bool { return b.installs && isBelow("/"+b.dir, path.Join("/", n.pkg)) })
}

func (n *nodeProject) packageManager() string {
	for _, b := range n.builds {
		if manager, _, _ := strings.Cut(b.text, " "); b.installs && (b.dir == n.pkg || b.dir == ".") {
			return manager
		}
	}
	switch name, _, _ := strings.Cut(n.manifest.PackageManager, "@"); {
	case slices.Contains(dockerfile.PackageManagers, name):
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
func (p *project) readJSON(name string, into any) error {
	text, err := textfile.Read(p.local(name))
	if err != nil {
		return err
	}
	err = json.Unmarshal(text, into)
	if _, skipped := errors.AsType[*json.UnmarshalTypeError](err); err != nil && !skipped {
		return fmt.Errorf("read %s: %w", p.local(name), err)
	}
	return nil
}
