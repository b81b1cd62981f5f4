package scaffold

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/dockerfile"
)

// goSteps are the commands with which a Dockerfile or a Makefile builds a Go project.
type goSteps struct {
	builds    []goBuild
	generates []string // lines for a shell at the top of the project
	makes     int      // how often make has run
}

// goBuild is a command that compiles a program of the project.
type goBuild struct {
	program, output string // its directory, and the last name of the binary
	flags, env      map[string]string
}

var (
	// valueFlags are the flags of `go build` that take the next word as their value.
	valueFlags = strings.Fields(`C o p asmflags buildmode compiler covermode coverpkg gccgoflags gcflags installsuffix ldflags mod
		modfile overlay pgo pkgdir tags toolexec`)
	// linkingTags only keep the C library out of a native binary.
	linkingTags = strings.Fields("netgo osusergo sqlite_omit_load_extension")
)

// add adds a command. source returns the path in the project for a path that the command names.
func (g *goSteps) add(s *goSource, args []string, env map[string]string, source func(string) string) {
	switch isGo := len(args) > 1 && (path.Base(args[0]) == "go" || args[0] == "xx-go"); {
	case isGo && (args[1] == "build" || args[1] == "install"):
		flags, packages := goFlags(slices.Concat(strings.Fields(env["GOFLAGS"]), args[2:]))
		for _, pkg := range packages {
			g.addBuild(s, pkg, goBuild{flags: flags, env: env}, source)
		}
	case isGo && args[1] == "generate":
		if !dockerfile.Known(args...) {
			args = []string{"go", "generate", "./..."}
		}
		if line := within(cmp.Or(source("."), "."), "go "+shellLine(args[1:])); !slices.Contains(g.generates, line) {
			g.generates = append(g.generates, line)
		}
	case len(args) > 0 && args[0] == "make" && g.makes < maxFollowed:
		g.makes++
		g.addMake(s, cmp.Or(source("."), "."), args[1:], env)
	}
}

// addMake adds the commands that make runs in a directory.
func (g *goSteps) addMake(s *goSource, dir string, args []string, env map[string]string) {
	options, words := cutOptions(args, "-C -f")
	for _, o := range options {
		if o.name == "-C" {
			dir = path.Join(dir, o.value)
		}
	}
	text, _ := fs.ReadFile(s.root, path.Join(dir, "Makefile")) // without one, a note says that no build was found
	m := readMakefile(string(text))
	for _, word := range words {
		if name, value, assigns := strings.Cut(word, "="); assigns {
			m.variables[name] = value
		}
	}
	if words = only(words, func(word string) bool { return !strings.Contains(word, "=") }); len(words) == 0 {
		words = []string{m.first}
	}
	for _, target := range words {
		for _, line := range m.lines(target) {
			commands, _ := dockerfile.Command{Dir: "/" + dir, Env: env}.Commands(line, nil) // likewise
			for _, c := range commands {
				g.add(s, c.Args, c.Env, func(name string) string { return path.Join(".", c.Dir, name) })
			}
		}
	}
}

// within returns a line for a shell that runs another one in a directory.
func within(dir, line string) string {
	if dir == "." {
		return line
	}
	return "(cd " + shellLine([]string{dir}) + " && " + line + ")"
}

// goFlags splits the arguments of a go command into flags, and at least one further word.
func goFlags(args []string) (flags map[string]string, rest []string) {
	flags = map[string]string{}
	for ; len(args) > 0 && (strings.HasPrefix(args[0], "-") || len(args) > 1 && !dockerfile.Known(args[0])); args = args[1:] {
		name, value, joined := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		if !joined && slices.Contains(valueFlags, name) && len(args) > 1 {
			value, args = args[1], args[1:]
		}
		flags[name] = value
	}
	if len(args) == 0 {
		args = []string{"."}
	}
	return flags, args
}

// addBuild adds the programs that an argument of the go command names. source returns the path in
// the project for a path in the container.
func (g *goSteps) addBuild(s *goSource, pkg string, b goBuild, source func(string) string) {
	pkg, many := strings.CutSuffix(pkg, "/...")
	if path.Ext(pkg) == ".go" {
		pkg = path.Dir(pkg)
	}
	local := path.Join(b.flags["C"], pkg)
	dir := cmp.Or(s.directoryOf(pkg), source(local), local) // RUN may mount the project
	programs := only([]string{dir}, s.mayBeProgram)
	if many {
		programs = only(s.programs(), func(program string) bool { return dir == "." || strings.HasPrefix(program+"/", dir+"/") })
	}
	for _, program := range programs {
		_, named := path.Split(b.flags["o"])
		if many {
			named = ""
		}
		output := cmp.Or(b.output, named, path.Base(path.Join(s.modules["."], program)))
		g.builds = append(g.builds, goBuild{program: program, output: output, flags: b.flags, env: b.env})
	}
}

// describe gives a project the build of a program. It reports whether a step compiles that program.
// Notes name the file with the steps.
func (g *goSteps) describe(p *project, program, file string) bool {
	p.Builds = append(p.Builds, g.generates...)
	builds := only(g.builds, func(b goBuild) bool { return b.program == program })
	if len(builds) == 0 {
		return false
	}
	b := builds[len(builds)-1]
	for tag := range strings.FieldsSeq(strings.ReplaceAll(b.flags["tags"], ",", " ")) {
		if !dockerfile.Known(tag) {
			p.notef("%s: a command computes build tags; add them to `build-tags`", file)
		} else if !slices.Contains(linkingTags, tag) {
			p.tags = append(p.tags, tag)
		}
	}
	if experiment := b.env["GOEXPERIMENT"]; experiment != "" {
		p.notef("%s: it builds with GOEXPERIMENT=%s; set that variable when you deploy", file, experiment)
	}
	if strings.Contains(b.flags["ldflags"], "-X") {
		p.notef("%s: it sets variables with -ldflags -X; if the program needs them, set GOFLAGS when you deploy", file)
	}
	return true
}
