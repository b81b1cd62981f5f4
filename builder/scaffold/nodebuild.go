package scaffold

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
)

var (
	// outputOption matches where a script or a configuration of a build names its output.
	outputOption = regexp.MustCompile(`(?i)(?:\bout(?:put)?[-_]?(?:dir|file|path)?|\bdest|distDir| -[od]|mkdir -p| >)["']?[:= ] *` +
		`(?:[\w.]+\((?:__dirname, *)?)?["']?([\w.][\w./-]*)`)
	buildConfig = regexp.MustCompile(`^(tsconfig.*\.json|(vite|webpack|rollup|esbuild|tsup|vue)\.config\.\w+)$`)
	// defaultOutputs are the directories in which some commands put their builds.
	defaultOutputs = [][2]string{
		{"vite build", "dist"}, {"vue-cli-service build", "dist"}, {"nest build", "dist"}, {"ng build", "dist"},
		{"react-scripts build", "build"}, {"next build", ".next"}, {"nuxt build", ".output"},
	}
)

// keepBuilds deploys what a build makes, although .dockerignore lists it: a Dockerfile makes it
// anew.
func (n *nodeProject) keepBuilds() {
	if n.serverDir != "" {
		return
	}
	var made, rules []string
	for _, arg := range n.server.args { // such as that of React Router
		if top, _, _ := strings.Cut(path.Clean(arg), "/"); dockerfile.BuildOutput.MatchString(top) {
			made = append(made, top)
		}
	}
	for _, f := range n.image.Files {
		if f.Built && !strings.Contains(f.Source, "node_modules") {
			made = append(made, f.Source)
		}
	}
	if n.buildsWithNode() {
		made = append(made, n.likelyOutputs()...)
	}
	for _, name := range made {
		if filepath.IsLocal(name) && name != "." && !overlaps(n.mounted, name) && projectfiles.DockerEmpties(n.dir, name) &&
			!slices.ContainsFunc(made, func(other string) bool {
				return other != name && slices.Contains(rules, "!"+other) && isBelow(other, name)
			}) {
			rules = appendNew(rules, "!"+literalPattern(name))
		}
	}
	n.ignored = append(rules, n.ignored...) // the rules for data win
}

// likelyOutputs returns the paths in which the packages of the project may put their builds.
func (n *nodeProject) likelyOutputs() (names []string) {
	text, _ := os.ReadFile(n.local(".dockerignore")) // the deploy reports that
	var everywhere []string
	for rule := range strings.FieldsSeq(string(text)) {
		rule = strings.Trim(strings.TrimRight(rule, "/*"), "/")
		switch base := path.Base(rule); {
		case !dockerfile.BuildOutput.MatchString(base) && base != "generated", strings.HasPrefix(rule, "!"):
		case wildcard.MatchString(rule) && base[0] == '.': // defaultOutputs knows who has it
		case wildcard.MatchString(rule):
			everywhere = append(everywhere, base)
		default:
			names = append(names, path.Clean(rule))
		}
	}
	for _, pattern := range []string{"package.json", "*/package.json", "*/*/package.json"} {
		manifests, _ := fs.Glob(os.DirFS(n.dir), pattern) // the patterns are valid
		for _, name := range manifests {
			if pkg := path.Dir(name); n.packageOf(name) == pkg && !strings.Contains(name, "node_modules/") {
				names = append(names, n.outputsOf(pkg, everywhere...)...)
			}
		}
	}
	return names
}

// outputsOf returns the paths that the build of a package names for its results, and some usual
// ones. It returns none if the package has no build.
func (p *project) outputsOf(pkg string, usual ...string) (names []string) {
	scripts, commands, text := p.manifestOf(pkg).Scripts, "build prebuild postbuild "+strings.Join(p.buildLines(), " "), ""
	for range 3 { // scripts run other scripts
		for word := range strings.FieldsSeq(strings.NewReplacer(")", " ", "*", " ").Replace(commands + text)) {
			for _, name := range slices.Sorted(maps.Keys(scripts)) {
				if name == word || strings.HasSuffix(word, ":") && strings.HasPrefix(name, word) {
					text += " " + scripts[name]
					delete(scripts, name)
				}
			}
		}
	}
	if text == "" {
		return nil
	}
	entries, _ := os.ReadDir(p.local(pkg)) // it has a package.json
	for _, entry := range entries {
		if buildConfig.MatchString(entry.Name()) {
			config, _ := os.ReadFile(p.local(path.Join(pkg, entry.Name()))) // the build reports that
			text += "\n" + string(config)
		}
	}
	for _, m := range outputOption.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1])
	}
	for _, known := range defaultOutputs {
		if strings.Contains(text, known[0]) {
			names = append(names, known[1])
		}
	}
	names = append(names, usual...)
	for i, name := range names {
		names[i] = path.Join(pkg, name)
	}
	return names
}

// trimPackages keeps packages out of the deploy that only a build needs, as the image does.
func (n *nodeProject) trimPackages() {
	isInstalled := n.has(path.Join(n.pkg, "node_modules")) || n.has("node_modules") && n.patternsOf(".") != nil
	if len(n.manifest.Dependencies) > 0 && !isInstalled && !n.installs() && n.outsidePackage() == "" {
		if install := n.packageManager() + " install"; len(n.builds) > 0 && n.enclosingWorkspace() == "" {
			n.builds = slices.Insert(n.builds, 0, buildLine{n.pkg, install, true})
		} else {
			n.notef("run `%s` before the deploy", install)
		}
	}
	for _, b := range n.builds {
		if b.installs && !isBelow("/"+b.dir, path.Join("/", n.pkg)) && n.patternsOf(".") == nil && n.serverDir == "" {
			n.ignore(literalPattern(b.dir + "/node_modules"))
		}
	}
	if n.needsNoPackages() {
		n.ignore("node_modules") // a workspace has them at its top
		n.ignore(literalPattern(path.Join(n.pkg, "node_modules")))
	}
	n.omitsDev = (n.serverDir != "" && n.Dockerfile != "" || n.imagePrunes()) &&
		!slices.ContainsFunc(n.programs(), func(p *program) bool { return n.isForDevelopment(p.module) })
	at := slices.IndexFunc(n.builds, func(b buildLine) bool { return b.installs && b.dir == n.pkg })
	if at < 0 {
		return
	}
	isBuilt := slices.ContainsFunc(n.builds, func(b buildLine) bool {
		return !b.installs && !slices.ContainsFunc(n.builds, func(own buildLine) bool {
			return own.installs && own.dir == b.dir && b.dir != n.pkg
		})
	})
	lacksTools := slices.ContainsFunc(slices.Collect(maps.Keys(n.manifest.DevDependencies)), func(name string) bool {
		return !n.has(n.installed(name))
	})
	switch {
	case isInstalled && (!isBuilt || !lacksTools): // a developer keeps the packages up to date, and needs all of them
		n.builds = slices.Delete(n.builds, at, at+1)
	case !isInstalled && !isBuilt && n.omitsDev && strings.HasPrefix(n.builds[at].text, "npm "):
		n.builds[at].text += " --omit=dev"
	}
}

// imagePrunes reports whether the image lacks the server's packages for development.
func (n *nodeProject) imagePrunes() bool {
	return slices.ContainsFunc(n.image.Steps, func(s dockerfile.Step) bool {
		line := strings.Join(s.Args, " ") + " "
		byMode := s.Args[0] == "npm" && s.Env["NODE_ENV"] == "production" && !withDevelopment.MatchString(line)
		return isBelow("/"+s.Home, path.Join("/", n.pkg)) && (s.Kind == dockerfile.Installs || s.Kind == dockerfile.Prunes) &&
			(byMode || withoutDevelopment.MatchString(line))
	})
}

// needsNoPackages reports whether the image has a built server, but not the packages of its build.
func (n *nodeProject) needsNoPackages() bool {
	mayHavePackages := func(f dockerfile.File) bool {
		return strings.Contains(f.Path, "node_modules") || f.Built && path.Base(f.Path) == "package.json" ||
			f.Source != "" && isBelow("/"+f.Source, path.Join("/", n.pkg))
	}
	isManager := func(c dockerfile.Command) bool { return slices.Contains(dockerfile.PackageManagers, c.Args[0]) }
	mayInstall := func(s dockerfile.Step) bool { return s.Final && isManager(s.Command) }
	return n.Dockerfile != "" && n.serverDir == "" && len(n.steps) == 0 &&
		slices.ContainsFunc(n.image.Steps, func(s dockerfile.Step) bool { return s.Kind == dockerfile.Builds }) &&
		!slices.ContainsFunc(n.image.Files, mayHavePackages) && !slices.ContainsFunc(n.image.Steps, mayInstall) &&
		!slices.ContainsFunc(n.image.Before, isManager)
}

func (n *nodeProject) isForDevelopment(module string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(n.manifest.DevDependencies)), func(name string) bool {
		return strings.Contains(module, "node_modules/"+name+"/")
	})
}
