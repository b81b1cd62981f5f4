package dockerfile

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Step is a program that a RUN instruction starts. Its words may not be [Known].
type Step struct {
	Command

	Kind Kind
	// Home is the directory of the project in which it runs, or "". The paths in the arguments and
	// variables of a step of the kind [Builds] are relative to it.
	Home string
	// Final says that it runs in the image's own stage, or in one that this stage extends.
	Final bool
	// Tools are those that the image has installed, and that the step may start.
	Tools []Tool

	tree tree // as the step sees it
}

// Kind says what a step does for the project.
type Kind int

const (
	// Other steps can't be repeated in the project, or shouldn't be.
	Other Kind = iota
	// Installs is the kind of steps that install the packages of package.json.
	Installs
	// Prunes is the kind of steps that remove the packages for development.
	Prunes
	// Builds is the kind of steps that run the project's own tools to create files in the project.
	Builds
)

// Copy describes a file that a step finds at another path than it has in the project.
type Copy struct {
	From, To string
	Built    bool // as in a [File]
}

// PackageManagers are those of Node.js.
var PackageManagers = strings.Fields("npm pnpm yarn bun")

var interpreters = strings.Fields("python python3 ruby perl")

var (
	// BuildTool matches the commands of well-known compilers and bundlers.
	BuildTool = regexp.MustCompile(`^(tsc|tsc-alias|tsup|babel|swc|esbuild|rollup|webpack|gulp|grunt|sass|postcss|tailwindcss|` +
		`(ncc|nest|vite|next|nuxt|nuxi|astro|ng|parcel|turbo|nx|lerna) (run )?build|prisma generate)( |$)`)
	buildName = regexp.MustCompile(`^(build|compile|bundle|generate)\b`)
	// saysBuild matches the commands of other tools whose words show that they generate files.
	saysBuild = regexp.MustCompile(`^(\S*(build|gen\b|generat|compile|bundle|patch-|bindata)\S*|` +
		`\S+ (build|compile|bundle|gen|generate|codegen|extract)|lessc|statik|stuffbin|swag|svelte-kit sync)( |$)`)
	// harmfulTool matches the commands of tools that change a database or the machine, delete files,
	// publish, or never end.
	harmfulTool = regexp.MustCompile(`\b(db|drop|reset|install\S*|config set|rimraf|rm|del|\w*clean\w*|release|vercel|netlify|` +
		`watch|preview|http-server)\b`)
	// notABuild matches the names of checks, and of tasks that may change a server or the machine.
	notABuild = regexp.MustCompile(`(?i)\b(tests?|e2e|(es)?lint|type-?check|check|audit|migrat\w*|seed|deploy|publish|push|upload|` +
		`setup|telemetry|prune|start|serve|dev)\b`)
	notForProject = regexp.MustCompile(`^(-g|--global|--location.*|-v|--version)$`)
	// namesURL matches options and variables whose values begin with a slash, but are no files.
	namesURL  = regexp.MustCompile(`(?i)(^|[^a-z])(base|url|uri|href|api|endpoint|route)|public.?path|(path|asset).?prefix`)
	placeName = regexp.MustCompile(`(?i)dir|folder|file`)
	// packageFile matches a script of an installed package, and has the name of that package.
	packageFile = regexp.MustCompile(`^(?:\./)?node_modules/((?:@[^/]+/)?[^/.][^/]*)/`)
	// attachedValue matches a short option with a path, such as -o../dist.
	attachedValue = regexp.MustCompile(`^-[^-].*/`)
	fileURL       = regexp.MustCompile(`^(file|sqlite3?):/`)
)

const managerOptions = "--filter -F --workspace --network-timeout --network-concurrency --registry --cache --cache-folder " +
	"--store-dir --loglevel --omit --include --only --mode --reporter --fetch-timeout --maxsockets"

// Source returns the path in the project for a path in the step's arguments, or "".
func (s Step) Source(name string) string { return s.tree.source(absolute(s.Dir, name)) }

// Copies lists the files that the Dockerfile has moved within the project before this step.
func (s Step) Copies() (all []Copy) {
	moved := map[string]string{} // the project's paths for the directories of the copies
	for _, f := range s.tree.Files {
		parent := path.Dir(f.Path)
		if f.Source == "" || parent == "/" || !Known(f.Path) || path.Base(f.Path) == "node_modules" {
			continue
		}
		if home := s.tree.homeOfDirectory(parent); home != "" && path.Join(home, path.Base(f.Path)) != f.Source {
			moved[f.Path] = path.Join(cmp.Or(moved[parent], home), path.Base(f.Path))
			all = append(all, Copy{f.Source, moved[f.Path], f.Built})
		}
	}
	return all
}

// addStep records a command of a RUN instruction.
func (s *stage) addStep(c Command) {
	name := path.Base(c.Args[0])
	if slices.Contains(PackageManagers, name) {
		dir, rest := cutOption(c.Args[1:], "--prefix --cwd --dir -C")
		c.Args, c.Dir = append([]string{name}, rest...), absolute(c.Dir, dir)
	}
	if packageFile.MatchString(c.Args[0]) {
		c.Args = append([]string{"node"}, c.Args...)
	}
	if s.copiesWorkspace(c) {
		return
	}
	step := Step{Command: c, Home: s.source(c.Dir), Tools: s.toolsFor(c)}
	s.tools = slices.Concat(s.tools, toolsInstalledBy(c))
	if step.Home != "" && Known(c.Args...) && (!c.Beside || c.background) {
		step.Kind = s.kindOf(c)
	}
	if c.background && step.Kind == Builds && !slices.ContainsFunc(c.Args, buildName.MatchString) { // it may be a server
		step.Kind = Other
	}
	step.tree = s.clone()
	output, _ := cutOption(c.Args[1:], "-o -O --output --outDir --outdir --out-dir --output-path --dest")
	var kept File // a build that leaves the project gets a directory of the same name in it
	if step.Kind == Builds && path.IsAbs(output) && BuildOutput.MatchString(path.Base(output)) {
		kept = File{Path: path.Clean(output), Source: path.Join(step.Home, path.Base(output)), Made: output, Built: true}
	}
	if step.Kind == Builds && !step.relocate(kept) {
		step.Kind = Other
	}
	if step.Kind == Builds {
		s.rebuild()
	}
	if step.Kind != Other {
		s.built = true
		if kept.Path != "" && s.isOutside(kept.Path) {
			s.add(kept)
		}
	} else if output != "" && !s.isDir(absolute(c.Dir, output)) {
		s.add(File{Path: absolute(c.Dir, output), Made: absolute(c.Dir, output)})
	}
	if len(s.steps) <= maxSteps {
		s.steps = append(s.steps, step)
	}
}

// kindOf keeps only the steps that seem to build. In an image, a step works on a copy. In the
// project, `git clean`, `gzip` or `goose up` would change the user's files or database.
func (s *stage) kindOf(c Command) Kind {
	name, words := path.Base(c.Args[0]), operandsOf(c.Args[1:], managerOptions)
	if name == "npm" {
		words = operandsOf(c.Args[1:], managerOptions+" -w")
	} else if name == "yarn" && len(words) > 2 && words[0] == "workspace" {
		words = words[2:]
	}
	m, isPackage := s.manifest(c.Dir)
	isPackage = isPackage || s.Has(path.Join(c.Dir, "pnpm-workspace.yaml"))
	line := strings.Join(words, " ")
	isManager := slices.Contains(PackageManagers, name)
	switch verb, task, _ := strings.Cut(line, " "); {
	case name == "go" && (verb == "generate" || (verb == "run" || verb == "tool") && !notABuild.MatchString(task)):
		return Builds
	case slices.ContainsFunc(s.tools, func(t Tool) bool { return t.has(name) }),
		strings.HasPrefix(c.Args[0], "./") && s.isScript(absolute(c.Dir, c.Args[0])):
		return kindOfGenerator(name + " " + line)
	case name == "node" && packageFile.MatchString(verb):
		return m.kindOfBinary(strings.TrimSpace(packageFile.FindStringSubmatch(verb)[1] + " " + task))
	case name == "node" && verb != "" && s.source(absolute(c.Dir, verb)) != "":
		return kindOfTask(line)
	case slices.Contains(interpreters, name) && verb != "" && s.source(absolute(c.Dir, verb)) != "":
		return kindOfGenerator(line)
	case !isPackage, slices.ContainsFunc(c.Args, notForProject.MatchString):
	case isManager && (slices.Contains([]string{"install", "i", "ci", "clean-install"}, line) ||
		name == "yarn" && (line == "" || strings.HasPrefix(line, "workspaces focus"))):
		return Installs
	case isManager && verb == "prune":
		return Prunes
	case isManager && (verb == "run" || verb == "run-script") && task != "":
		return kindOfTask(task)
	case isManager && verb == "exec":
		return m.kindOfBinary(task)
	case name == "npx":
		return m.kindOfBinary(line)
	case isManager && name != "npm" && (m.Scripts[verb] != "" && verb != "version" || buildName.MatchString(verb) ||
		BuildTool.MatchString(line) || strings.HasPrefix(line, "workspaces foreach ")):
		return kindOfTask(line)
	case isManager && name != "npm" && saysBuild.MatchString(line):
		return m.kindOfBinary(line)
	case strings.Contains(c.Args[0], "node_modules/.bin/"):
		return kindOfGenerator(name + " " + line)
	case BuildTool.MatchString(name + " " + line):
		return Builds
	}
	return Other
}

func kindOfTask(line string) Kind {
	if notABuild.MatchString(line) && !buildName.MatchString(line) {
		return Other
	}
	return Builds
}

func kindOfTool(line string) Kind {
	if harmfulTool.MatchString(line) {
		return Other
	}
	return kindOfTask(line)
}

// kindOfGenerator is for programs that may as well change the user's database or sources.
func kindOfGenerator(line string) Kind {
	switch words := strings.ReplaceAll(line, "_", "-"); {
	case BuildTool.MatchString(line):
		return Builds
	case saysBuild.MatchString(words):
		return kindOfTool(words)
	}
	return Other
}

// isScript reports whether a file of the project names its interpreter.
func (t *tree) isScript(name string) bool {
	text, err := t.read(name)
	return err == nil && strings.HasPrefix(text, "#!") && t.source(name) != "" && !strings.Contains(name, "/node_modules/")
}

// manifest is a package.json.
type manifest struct {
	Name                                   string
	Scripts, Dependencies, DevDependencies map[string]string
}

func (t *tree) manifest(dir string) (m manifest, ok bool) {
	text, err := t.read(path.Join(dir, "package.json"))
	_ = json.Unmarshal([]byte(text), &m) // the package manager reports mistakes
	return m, err == nil
}

// kindOfBinary is for the commands of packages. Most are named after their package or its scope, or
// occur in a script. npx would download the others.
func (m manifest) kindOfBinary(line string) Kind {
	tool, _, _ := strings.Cut(line, " ")
	isOwn := false
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(m.Dependencies)), maps.Keys(m.DevDependencies)) {
		isOwn = isOwn || name == tool+"-cli" || strings.HasPrefix(name, "@"+tool+"/")
	}
	for _, script := range m.Scripts {
		isOwn = isOwn || strings.Contains(" && "+script+" ", " && "+tool+" ")
	}
	switch {
	case BuildTool.MatchString(line):
		return kindOfTask(line)
	case m.Dependencies[tool]+m.DevDependencies[tool] != "":
		return kindOfTool(line)
	case isOwn:
		return kindOfGenerator(line)
	}
	return Other
}

// Member returns the directory of the package that a package manager's options select, such as
// --filter api, and the command without them.
func (t *tree) Member(c Command) Command {
	wanted, args := cutOption(c.Args, "--filter -F --workspace -w --prefix --cwd --dir -C")
	if len(args) > 3 && args[1] == "workspace" {
		wanted, args = args[2], slices.Delete(args, 1, 3)
	}
	if wanted = strings.TrimSuffix(wanted, "..."); wanted == "" {
		return c
	}
	dirs := []string{absolute(c.Dir, wanted)}
	for _, name := range slices.Concat(t.glob(path.Join(c.Dir, "*/package.json")), t.glob(path.Join(c.Dir, "*/*/package.json"))) {
		m, _ := t.manifest(path.Dir(name))
		if !strings.Contains(name, "node_modules") && (m.Name == wanted || path.Base(m.Name) == wanted) {
			dirs = append(dirs, path.Dir(name))
		}
	}
	for _, dir := range dirs {
		if _, ok := t.manifest(dir); ok {
			c.Args, c.Dir = args, dir
			break
		}
	}
	return c
}

// copiesWorkspace follows the commands that copy a part of a workspace, and reports whether c is
// one. The project has the whole workspace, so they need no repetition.
func (s *stage) copiesWorkspace(c Command) bool {
	words := operandsOf(c.Args, managerOptions)
	switch at := slices.Index(words, "prune"); {
	case at > 0 && strings.HasPrefix(words[at-1], "turbo"):
		out, _ := cutOption(c.Args, "--out-dir")
		whole := s.clone()
		for _, part := range []string{"json", "full"} {
			s.place(&whole, c.Dir, path.Join(absolute(c.Dir, cmp.Or(out, "out")), part))
		}
		return true
	case len(words) == 3 && words[0] == "pnpm" && words[1] == "deploy":
		s.place(&s.tree, s.Member(c).Dir, absolute(c.Dir, words[2]))
		return true
	}
	return false
}

// isOutside reports whether a path is outside of the project's copy.
// Those at the top always are.
func (t *tree) isOutside(name string) bool {
	return t.home(name) == "" || path.Dir(path.Clean(name)) == "/"
}

// relocate makes the paths of a step relative, and drops the variables that name other files. It
// reports whether all arguments stay within the project, in which the output has its last name.
func (s *Step) relocate(output File) bool {
	relative := func(name, value string) (string, bool) {
		if !path.IsAbs(value) {
			return value, filepath.IsLocal(path.Join(s.Home, value)) && !fileURL.MatchString(value)
		}
		if namesURL.MatchString(name) && !placeName.MatchString(name) && !systemPath.MatchString(value) {
			return value, true
		}
		if s.tree.isOutside(value) {
			return path.Base(value), value == output.Made
		}
		below, err := filepath.Rel(s.Home, s.tree.home(value))
		return filepath.ToSlash(below), err == nil
	}
	args, env := slices.Clone(s.Args), maps.Clone(s.Env)
	for n := 1; n < len(args); n++ {
		at := strings.Index(args[n], "=") + 1
		if at == 0 && attachedValue.MatchString(args[n]) {
			at = len("-o")
		}
		value, ok := relative(cmp.Or(args[n][:at], args[n-1]), args[n][at:])
		if !ok {
			return false
		}
		args[n] = args[n][:at] + value
	}
	for name, value := range env {
		var ok bool
		if env[name], ok = relative(name, value); !ok {
			delete(env, name)
		}
	}
	s.Args, s.Env = args, env
	return true
}
