package scaffold

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

const toolsDir = ".wasmatrix/tools"

// buildLine is a shell command of the app file's build.
type buildLine struct {
	dir, text string // dir is relative to the project
	installs  bool   // it installs the packages of dir
}

var (
	// installOption matches the options of an install that matter outside of a container, too.
	installOption = regexp.MustCompile(`^--((no-)?frozen-lockfile|immutable|legacy-peer-deps|force|ignore-(scripts|engines)|` +
		`shamefully-hoist|(omit=|no-)optional)$`)
	// installSwitch matches the variables that keep packages from downloading programs, or from
	// installing hooks of Git.
	installSwitch      = regexp.MustCompile(`^([A-Z_]*(SKIP_[A-Z_]*DOWNLOAD|INSTALL_BINARY)|HUSKY)=(0|1|true|false)$`)
	withoutDevelopment = regexp.MustCompile(` (--prod(uction)?(=true)?|--omit[= ]dev|--only[= ]prod(uction)?|-P) `)
	withDevelopment    = regexp.MustCompile(` (--include[= ]dev|--production=false) `)
	// housekeeping matches the commands whose absence changes nothing for the app.
	housekeeping = regexp.MustCompile(`^((xx-)?go (build|install \.|mod|get|env|version|work)|corepack|upx|strip|` +
		`\S+ (cache|store|-v|--version)\b|(apk|apt|apt-get) (-\S+ )*(update|upgrade|clean|del|purge|autoremove|remove))`)
	systemInstall = regexp.MustCompile(`^(apk|apt|apt-get|yum|dnf|microdnf) `)
	// basicPackage matches the words of such an install that name nothing which an app would start.
	basicPackage = regexp.MustCompile(`^([-.].*|add|install|ca-certificates|tzdata|curl|wget|bash|tini|dumb-init|gosu|su-exec|` +
		`shadow|mailcap|nodejs|npm|yarn|openssl|lib.*|gcompat|sqlite3?|tini-static|make|gcc|g\+\+|build-.*|.*-dev|gnupg|unzip|` +
		`sudo|vim|nano)$`)
	// settingsOfTools matches the files that package managers read. The project has them in their
	// place.
	settingsOfTools = regexp.MustCompile(`(^|/)(\.[^/]*|package[^/]*\.json|[^/]*[.-]lock[^/]*|go\.(mod|sum))$`)
)

// takeSteps adds those steps of an image to the build that can be repeated in the project.
func (p *project) takeSteps(image *dockerfile.Image) {
	var others, packages []string
	for _, step := range image.Steps {
		line := strings.Join(step.Args, " ")
		secrets := secretValues(image.Service.Secrets)
		if step.Kind == dockerfile.Builds && len(secrets.in(line)) > 0 {
			step.Kind = dockerfile.Other
		}
		switch isGo := isGoCommand(step.Args); {
		case step.Kind == dockerfile.Installs:
			p.addInstall(step.Home, step.Args, step.Env)
		case step.Kind == dockerfile.Builds:
			p.addTools(step.Tools)
			p.addCopies(step, func(to string) bool { return !isGo && isBelow("/"+step.Home, "/"+to) || overlaps(p.embeds, to) })
			line := assignments(step.Env, secrets) + toolLine(step.Args)
			if isGo && p.has(path.Join(step.Home, "package.json")) { // its generators may call the package's tools
				line = `PATH="$PWD/node_modules/.bin:$PATH" ` + line
			}
			p.addBuild(step.Home, line)
		case isGo && (step.Args[1] == "build" || step.Args[1] == "install"), step.Args[0] == "goreleaser":
			p.addCopies(step, func(to string) bool { return overlaps(p.embeds, to) })
		case step.Kind == dockerfile.Prunes, housekeeping.MatchString(line), image.InstallsToolOfBuild(step):
		case systemInstall.MatchString(line):
			names := only(step.Args[1:], func(word string) bool {
				name, _, _ := strings.Cut(word, "=")
				return !basicPackage.MatchString(name)
			})
			if step.Final {
				packages = appendNew(packages, names...)
			} else if names = slices.DeleteFunc(names, func(name string) bool { return name == "git" }); len(names) > 0 {
				others = appendNew(others, "the system's "+strings.Join(names, " "))
			}
		default:
			words := only(step.Args, func(word string) bool { return word == "-g" || !strings.HasPrefix(word, "-") })
			step.Args = words[:min(len(words), 4)]
			others = appendNew(others, step.String())
		}
	}
	if others != nil && image.Name != "" {
		p.notef("%s: `build` runs only the project's own build tools, and leaves out %s", image.Name, someOf(others))
	}
	if packages != nil && image.Name == p.Dockerfile {
		p.imageNotef("it installs %s; a guest can't start these programs, so features that need them fail", someOf(packages))
	}
}

func (p *project) addBuild(dir, text string) {
	p.builds = appendNew(p.builds, buildLine{dir: dir, text: text})
}

// addTools installs global tools into a directory of the project that Git and deploys skip.
func (p *project) addTools(all []dockerfile.Tool) {
	for _, tool := range all {
		p.create(toolsDir+"/.gitignore", "*\n")
		p.addBuild(".", fmt.Sprintf(`export PATH="$PWD/%s/bin:$PATH"`, toolsDir))
		if name := shellLine([]string{tool.Package}); tool.IsGo {
			p.addBuild(".", `GOBIN="$PWD/`+toolsDir+`/bin" go install `+name)
		} else {
			p.addBuild(".", `export npm_config_prefix="$PWD/`+toolsDir+`"`) // npx looks there, too
			p.addBuild(".", "npm install -g "+name)
		}
	}
}

// addInstall installs the packages of a directory once, with those for development: all stages
// share the project's node_modules.
func (p *project) addInstall(dir string, args []string, env map[string]string) {
	if slices.ContainsFunc(p.builds, func(b buildLine) bool { return b.installs && b.dir == dir }) {
		return
	}
	words := slices.Concat([]string{args[0], "install"}, only(args, installOption.MatchString))
	if args[0] == "npm" && slices.Contains(args, "ci") { // npm ci would delete the packages for each build
		words = append(words, "--no-save")
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if installSwitch.MatchString(name + "=" + env[name]) {
			p.addBuild(".", "export "+name+"="+env[name])
		}
	}
	p.builds = append(p.builds, buildLine{dir: dir, text: shellLine(words), installs: true})
}

// addCopies puts files where a step expects them. Only the result of a build replaces a file.
func (p *project) addCopies(step dockerfile.Step, isRead func(to string) bool) {
	for _, c := range step.Copies() {
		isDir := p.isDir(c.From) || !p.has(c.From) && path.Ext(c.From) == ""
		lines := []string{copyLine(c, isDir)}
		if dir := path.Dir(c.To); !p.has(dir) || dockerfile.BuildOutput.MatchString(dir) {
			lines = slices.Insert(lines, 0, shellLine([]string{"mkdir", "-p", "./" + dir}))
		}
		switch isBuilt := !p.has(c.From) || dockerfile.BuildOutput.MatchString(c.From) || p.isUntracked(c.From); {
		case isRead(c.To) && path.Base(c.To) == ".env" && p.has(c.From) && filepath.IsLocal(p.resolve(c.To)):
			p.lendEnvFile(c)
		case !isRead(c.To), settingsOfTools.MatchString(c.To), isBelow("/"+c.From, "/"+c.To):
		case !filepath.IsLocal(p.resolve(c.To)):
			p.imageNotef("a link leads %s out of the project, so `build` doesn't copy %s there", c.To, c.From)
		case !p.has(c.From) && !c.Built:
			p.imageNotef("the project lacks %s: build it, and copy it to %s", c.From, c.To)
		case isBuilt && (isDir || dockerfile.BuildOutput.MatchString(c.From)), !p.has(c.To) && isDir:
			for _, line := range lines {
				p.addBuild(".", line)
			}
		case !p.has(c.To):
			p.addBuild(".", "("+shellLine([]string{"test", "-e", "./" + c.To})+" || ("+strings.Join(lines, " && ")+"))")
		case !p.areEqual(c.From, c.To):
			p.imageNotef("it replaces %s with %s before a build, but `build` keeps your file", c.To, c.From)
		}
	}
}

// lendEnvFile gives the build an image's example values if the user has no .env. The copy doesn't
// stay, because a deploy would take it for the user's. A shell has only one trap.
func (p *project) lendEnvFile(c dockerfile.Copy) {
	from, to := shellLine([]string{"./" + c.From}), shellLine([]string{"./" + c.To})
	remove := shellLine([]string{fmt.Sprintf(`if [ "$(cat %s)" = "$(cat %s)" ]; then rm %[2]s; fi`, from, to)})
	line := fmt.Sprintf("if ! test -e %s; then trap %s EXIT; trap 'exit 1' HUP INT TERM; cp %s %[1]s; fi", to, remove, from)
	isOther := func(b buildLine) bool { return strings.Contains(b.text, "; then trap ") && b.text != line }
	if p.has(c.To) || slices.ContainsFunc(p.builds, isOther) {
		p.imageNotef("it builds with %s as %s, but `build` uses your own file, if you have one", c.From, c.To)
		return
	}
	p.addBuild(".", line)
}

// plainPattern matches a path with stars that needs no quotes, and can't match .. in a shell.
var plainPattern = regexp.MustCompile(`^((\.[\w-]+|[\w*@-][\w*.-]*)(/|$))+$`)

// copyLine returns the command for a copy. The shell expands the stars of its source.
func copyLine(c dockerfile.Copy, isDir bool) string {
	from, to := "./"+c.From, "./"+c.To
	switch hasStars := strings.Contains(from, "*") && plainPattern.MatchString(c.From); {
	case hasStars && strings.Contains(path.Base(to), "*"):
		return "cp -R " + from + " " + shellLine([]string{"./" + path.Dir(c.To)})
	case hasStars:
		return "cp -R " + from + " " + shellLine([]string{to})
	case isDir:
		return shellLine([]string{"cp", "-R", from + "/.", to})
	}
	return shellLine([]string{"cp", from, to})
}

// areEqual reports whether two files have the same content.
func (p *project) areEqual(one, other string) bool {
	a, err := textfile.Read(p.local(one))
	b, otherErr := textfile.Read(p.local(other))
	return err == nil && otherErr == nil && bytes.Equal(a, b)
}

// buildsWithNode reports whether the build runs a tool for JavaScript, other than to install.
func (p *project) buildsWithNode() bool {
	return slices.ContainsFunc(p.builds, func(b buildLine) bool { return !b.installs && nodeTool.MatchString(b.text) })
}

var nodeTool = regexp.MustCompile(`(^| )(npm|npx|pnpm|yarn|bun|node) `)

// buildLines returns the commands for a shell at the top of the project.
func (p *project) buildLines() (all []string) {
	for rest := p.builds; len(rest) > 0; {
		dir := rest[0].dir
		var lines []string
		for ; len(rest) > 0 && rest[0].dir == dir; rest = rest[1:] {
			lines = append(lines, rest[0].text)
		}
		if line := strings.Join(lines, " && "); dir == "." {
			all = append(all, line)
		} else {
			all = append(all, "(cd "+shellLine([]string{dir})+" && "+line+")")
		}
	}
	return all
}

// toolLine returns a command that finds a tool among the project's packages, and downloads none.
func toolLine(args []string) string {
	operands := strings.Join(only(args[1:], func(arg string) bool { return !strings.HasPrefix(arg, "-") }), " ")
	switch name := path.Base(args[0]); {
	case name == "npx":
		_, args = cutOptions(args[1:], "")
		return "npx --no-install " + shellLine(args)
	case strings.Contains(args[0], "node_modules/.bin/"), dockerfile.BuildTool.MatchString(name + " " + operands):
		return "npx --no-install " + shellLine(append([]string{name}, args[1:]...))
	case strings.HasPrefix(args[0], "./"):
		return shellLine(args)
	default:
		return shellLine(append([]string{name}, args[1:]...))
	}
}

// assignments returns the variables that precede a command of the build.
func assignments(env map[string]string, secrets secretValues) (text string) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		value := env[name]
		if value != "" && dockerfile.Known(value) && !hostVariable.MatchString(name) && shellName.MatchString(name) {
			text += name + "=" + secrets.shellWord(value) + " "
		}
	}
	return text
}

var shellName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// overlaps reports whether a path is in one of some others, or contains one. These may end in a
// pattern.
func overlaps(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		dir, _, _ := strings.Cut(pattern, "*")
		return isBelow(path.Clean("/"+dir), "/"+name) || isBelow("/"+name, "/"+pattern)
	})
}

func appendNew[T comparable](all []T, more ...T) []T {
	for _, one := range more {
		if !slices.Contains(all, one) {
			all = append(all, one)
		}
	}
	return all
}

// someOf lists the first names for a note.
func someOf(names []string) string {
	const most = 12
	if len(names) > most {
		return fmt.Sprintf("%s, and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
