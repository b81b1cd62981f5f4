package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// startScripts are the usual names of the script for production, the likeliest first.
var startScripts = strings.Fields("start:prod start:production start prod")

// serverScripts are the usual names of that script if `start` is for a desktop app or a front end.
var serverScripts = strings.Fields("start:server server")

var (
	errNoStart = errors.New("found no server; add a script such as \"start\": \"node server.js\", " +
		"or see docs/reference/sites.md for a site without a server")
	errNotInstalled = errors.New("install the project's packages first, in its own directory")

	developmentScript = regexp.MustCompile(`(^|:)(dev|develop|development|watch)($|:)`)
)

// findServer returns the project with its server, its steps and its build. They come from the first
// image that starts a server of the project, or else from the start script.
func (n *nodeProject) findServer(choices Choices) (*nodeProject, error) {
	given := choices.Dockerfile
	images, err := n.readImages(choices, []string{n.App, path.Base(n.manifest.Name)})
	if err != nil {
		return nil, err
	}
	if len(images) > 0 && (n.enclosingWorkspace() != "" && !n.has("node_modules") || n.outsidePackage() != "") {
		n.notef("%s is ignored, because the packages are outside of this directory; to use it, run init at the top of the "+
			"workspace with --dockerfile", images[0].Name)
		images = nil
	}
	plain := n.with(dockerfile.Assume(ownFiles{&n.project}, projectDir))
	plainErr := plain.followScript(projectDir, n.startScript())
	images = only(images, func(image *dockerfile.Image) bool { // those of other packages yield to the start script
		dir := path.Dir(image.Name)
		isOwn := dir == "." || plainErr != nil || !n.has(dir+"/package.json")
		return given != "" || isOwn && !dockerfile.ForTools.MatchString(image.Name)
	})
	var first error
	for at, image := range images {
		try := n.with(image)
		if err = try.followImage(given != ""); err == nil || errors.Is(err, errNotInstalled) {
			if at+1 < len(images) && !isDefault(image) && n.with(images[at+1]).followImage(false) == nil {
				try.notef("%s starts a server, too; choose a Dockerfile with --dockerfile", images[at+1].Name)
			}
			return try, err
		}
		first = cmp.Or(first, fmt.Errorf("%s: %w", image.Name, err))
		if home := try.homeOfPackage(); home != "" && !errors.Is(err, errForDevelopment) && (given != "" || isDefault(image)) {
			try = n.with(image)
			reason := strings.TrimPrefix(err.Error(), strings.Join(image.Notes, "; ")+"; ") // those are noted anyway
			try.imageNotef("the start script stands in for its command: %s", reason)
			if try.followScript(home, n.startScript()) == nil {
				return try, nil
			}
		}
	}
	if first != nil && given != "" {
		return nil, fmt.Errorf("--dockerfile %w", first)
	}
	for _, script := range serverScripts {
		try := n.with(dockerfile.Assume(ownFiles{&n.project}, projectDir))
		if plainErr != nil && !errors.Is(plainErr, errNotInstalled) && n.manifest.Scripts[script] != "" &&
			try.followScript(projectDir, script) == nil {
			try.notef("init takes the server from the script %s", script)
			plain, plainErr = try, nil
		}
	}
	return plain.orGuess(plainErr, first)
}

// orGuess looks for a server if the start script has failed with an error. It names the reason for
// which a Dockerfile is of no use, if there is one.
func (n *nodeProject) orGuess(err, unused error) (*nodeProject, error) {
	if unused != nil {
		n.notef("%s, so this file is ignored; choose one with --dockerfile", unused)
	}
	if err == nil || errors.Is(err, errNotInstalled) {
		return n, err
	}
	n.server = program{module: n.guessServer(), dir: projectDir, env: map[string]string{}, envFiles: n.server.envFiles}
	switch members := strings.Join(n.patternsOf("."), ", "); {
	case n.server.module != "":
		if !errors.Is(err, errNoStart) {
			n.notef("%s is a guess at the server's entry point: %s", n.server.module, err)
		}
		return n, nil
	case members != "":
		err = fmt.Errorf("this is the top of a workspace: run init in the server's own directory, among %s", members)
	}
	if unused != nil {
		err = fmt.Errorf("%w. %w", err, unused)
	}
	return nil, err
}

// with returns a copy of the project that follows an image.
func (n *nodeProject) with(image *dockerfile.Image) *nodeProject {
	other := *n
	other.image, other.Dockerfile, other.Notes = image, image.Name, slices.Clone(n.Notes)
	return &other
}

var errForDevelopment = errors.New("it starts a server for development")

// followImage takes the programs that the image's command starts.
func (n *nodeProject) followImage(isGiven bool) error {
	server := n.image.Server
	if len(server.Args) == 0 { // the usual entrypoint ends with exec "$@"
		server.Args = n.image.Given
	}
	if len(server.Args) == 0 {
		return errors.New(strings.Join(append(slices.Clone(n.image.Notes), "it has no command that init can follow"), "; "))
	}
	script, _ := n.scriptOf(server)
	if !isGiven && n.startScript() != "" && (developmentScript.MatchString(script) || server.Env["NODE_ENV"] == "development") {
		return errForDevelopment
	}
	var all []dockerfile.Command
	for _, c := range append(slices.Clone(n.image.Before), server) {
		some, err := n.expand(n.withPort(c))
		if err != nil {
			return err
		}
		all = append(all, some...)
	}
	return n.takeCommands(all, "its command")
}

// homeOfPackage returns the directory in which the image has the project's package.json, or "".
func (n *nodeProject) homeOfPackage() string {
	for _, f := range slices.Backward(n.image.Files) {
		switch f.Source {
		case ".":
			return f.Path
		case "package.json":
			return path.Dir(f.Path)
		}
	}
	return ""
}

func (n *nodeProject) startScript() string {
	return cmp.Or(only(startScripts, func(s string) bool { return n.manifest.Scripts[s] != "" })...)
}

// followScript takes the programs that a script starts in a directory of the image. It may be "".
func (n *nodeProject) followScript(dir, script string) error {
	c := n.withPort(dockerfile.Command{Dir: dir, Env: n.image.Server.Env})
	if script == "" {
		n.takeBuilds()
		if n.findRecipe() == nil {
			return errNoStart
		}
		c.Args = []string{n.findRecipe().starts[0]}
		return n.takeCommands([]dockerfile.Command{c}, "")
	}
	all, err := n.expandScript(c, script, nil)
	if err != nil {
		n.takeBuilds()
		return err
	}
	return n.takeCommands(all, "the script "+script)
}

// withPort gives a command the PORT that the guest will have.
func (n *nodeProject) withPort(c dockerfile.Command) dockerfile.Command {
	env := map[string]string{"PORT": cmp.Or(portOf(n.image), defaultPort)}
	maps.Copy(env, c.Env)
	c.Env = env
	return c
}

// takeCommands takes the server from the last command, and steps and builds from the others. Notes
// name their origin.
func (n *nodeProject) takeCommands(all []dockerfile.Command, origin string) error {
	last, others, ok := dockerfile.CutServer(all)
	if ok {
		n.usePackage(n.packageAt(last.Dir))
	}
	n.takeBuilds()
	if !ok {
		return fmt.Errorf("%s ends in no single program; start the server with a plain `node FILE`", origin)
	}
	others = slices.DeleteFunc(others, func(c dockerfile.Command) bool { return n.takeBuild(c) || n.replacesTool(c) })
	var err error
	if r := n.findRecipe(); r != nil && slices.Contains(r.starts, last.Args[0]) {
		n.server = program{module: n.moduleOf(r), dir: last.Dir, env: n.variablesOf(last)}
		n.server.layout = layoutOf(last.Dir, n.pkg)
	} else if n.server, err = n.programOf(last); err != nil {
		return fmt.Errorf("can't follow %s in %s: %w", last, origin, err)
	}
	n.startDir = last.Dir
	for _, c := range others {
		switch step, err := n.programOf(c); {
		case errors.Is(err, errNotInstalled):
			return fmt.Errorf("can't find %s: %w", c.Args[0], err)
		case err != nil:
			n.notef("%s of %s is left out: %s", c, strings.Replace(origin, "its", n.Dockerfile+"'s", 1), err)
		default:
			n.addStep(n.image, step, c, others)
		}
	}
	if n.Dockerfile != "" && !strings.Contains(n.server.module, "node_modules/") {
		n.usePackage(n.packageOf(n.server.module))
	}
	return nil
}

// takeBuilds takes the image's steps. If they build nothing, the image expects an earlier build.
func (n *nodeProject) takeBuilds() {
	n.builds = nil
	n.takeSteps(n.image)
	if script := n.manifest.Scripts["build"]; !n.buildsWithNode() && script != "" && !strings.HasPrefix(script, "docker ") {
		n.addBuild(n.pkg, n.packageManager()+" run build")
	}
}

// layoutOf returns the layout in which a file of the image has a path in the project. The home is
// the highest directory below which both have the same names.
func layoutOf(name, source string) layout {
	for name != "/" && source != "." && path.Base(name) == path.Base(source) && (path.Dir(name) != "/" || path.Ext(name) != "") {
		name, source = path.Dir(name), path.Dir(source)
	}
	return layout{home: name, guestHome: path.Join(projectDir, source), shipped: "."}
}

// packageAt returns the directory of the project whose package.json applies in a directory of the
// image, or "".
func (n *nodeProject) packageAt(dir string) string {
	if source := n.image.Locate(path.Join(dir, "package.json")); source != "" {
		return n.packageOf(source)
	}
	return ""
}

// packageOf returns the directory of the package.json that a file belongs to. Builds may have
// copies.
func (n *nodeProject) packageOf(name string) string {
	dir := path.Dir(name)
	for dir != "." && (!n.has(dir+"/package.json") || dockerfile.BuildOutput.MatchString(dir)) {
		dir = path.Dir(dir)
	}
	return dir
}

func (p *project) manifestOf(pkg string) (m manifest) {
	if pkg != "" {
		_ = p.readJSON(path.Join(pkg, "package.json"), &m) // the package manager reports mistakes
	}
	return m
}

// usePackage makes a directory the server's package, unless it is "".
func (n *nodeProject) usePackage(pkg string) {
	if pkg != "" {
		n.pkg, n.manifest = pkg, n.manifestOf(pkg)
	}
}
