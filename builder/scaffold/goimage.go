package scaffold

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/compose"
	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// goImage is an image of a Go project, with the programs that it compiles.
type goImage struct {
	*dockerfile.Image

	builds  []goBuild
	program string // the directory of the program that it starts, or "" if that is unknown
}

// goBuild is a command that compiles a program of the project.
type goBuild struct {
	program, output string // its directory, and the last name of the binary
	flags, env      map[string]string
}

var (
	goFile = regexp.MustCompile(`\.go$|(^|/)go\.(mod|sum|work)$`)
	// valueFlags are the flags of `go build` that take the next word as their value.
	valueFlags = strings.Fields(`C o p asmflags buildmode compiler covermode coverpkg gccgoflags gcflags installsuffix ldflags mod
		modfile overlay pgo pkgdir tags toolexec`)
	linkedVariable = regexp.MustCompile(`-X[= ]\s*(?:'([^']*)'|"([^"]*)"|(\S+))`)
	// linkingTags only keep the C library out of a native binary.
	linkingTags = strings.Fields("netgo osusergo sqlite_omit_load_extension")
)

func newGoImage(s *goSource, image *dockerfile.Image) *goImage {
	i := &goImage{Image: image}
	for _, step := range image.Steps {
		if isGoCommand(step.Args) && (step.Args[1] == "build" || step.Args[1] == "install") {
			flags, packages := goFlags(slices.Concat(strings.Fields(step.Env["GOFLAGS"]), step.Args[2:]))
			for _, pkg := range packages {
				i.addBuild(s, pkg, goBuild{flags: flags, env: step.Env}, step.Source)
			}
		}
	}
	switch args := i.Server.Args; {
	case isGoCommand(args) && args[1] == "run":
		flags, rest := goFlags(args[2:])
		i.addBuild(s, rest[0], goBuild{flags: flags, output: "go"}, path.Clean)
		i.Server.Args = append([]string{"go"}, slices.DeleteFunc(rest[1:], goFile.MatchString)...)
	case slices.Contains([]string{"go", "air", "dlv", "reflex", "CompileDaemon"}, i.binary()):
		i.Notes = append(i.Notes, "can't tell which program "+i.binary()+" starts, so its arguments are left out")
		i.Server.Args = nil
	}
	i.program = i.started(s)
	return i
}

// startsGoBuild reports whether the Dockerfile at the top of a project starts a program that it has
// compiled from a module in a subdirectory.
func startsGoBuild(dir string) bool {
	if modules, _ := fs.Glob(os.DirFS(dir), "*/go.mod"); modules == nil { // the pattern is valid
		return false
	}
	source, err := readGoSource(os.DirFS(dir))
	image, unread := dockerfile.Read(ownFiles{&project{dir: dir}}, "Dockerfile", compose.Service{})
	if err != nil || unread != nil {
		return false
	}
	i := newGoImage(source, image)
	wrapsNode := slices.ContainsFunc(i.Server.Args, func(arg string) bool { return nodeTool.MatchString(arg + " ") })
	return !wrapsNode && slices.ContainsFunc(i.builds, func(b goBuild) bool { return b.output == i.binary() })
}

func isGoCommand(args []string) bool {
	return len(args) > 1 && (path.Base(args[0]) == "go" || args[0] == "xx-go")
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
func (i *goImage) addBuild(s *goSource, pkg string, b goBuild, source func(string) string) {
	pkg, many := strings.CutSuffix(pkg, "/...")
	if path.Ext(pkg) == ".go" {
		pkg = path.Dir(pkg)
	}
	local := path.Join(b.flags["C"], pkg)
	dir := cmp.Or(s.directoryOf(pkg), source(local), local)
	programs := only([]string{dir}, s.mayBeProgram)
	if many {
		programs = only(s.mains(), func(program string) bool { return dir == "." || strings.HasPrefix(program+"/", dir+"/") })
	}
	for _, program := range programs {
		_, named := path.Split(b.flags["o"])
		if many {
			named = ""
		}
		output := cmp.Or(b.output, named, path.Base(path.Join(s.modules["."], program)))
		i.builds = append(i.builds, goBuild{program: program, output: output, flags: b.flags, env: b.env})
	}
}

// binary returns the last name of the program that the image starts, or "".
func (i *goImage) binary() string {
	if len(i.Server.Args) == 0 {
		return ""
	}
	return path.Base(i.Server.Args[0])
}

// started returns the directory of the program that the image starts, or "".
func (i *goImage) started(s *goSource) string {
	binary := i.binary()
	for _, f := range i.Files {
		if path.Base(f.Path) == i.binary() && f.Made != "" {
			binary = path.Base(f.Made)
		}
	}
	var programs []string
	for _, b := range prefer(i.builds, func(b goBuild) bool { return b.output == binary }) {
		programs = append(programs, b.program)
	}
	if programs == nil && binary != "" { // an earlier step builds it
		programs = only(s.mains(), func(dir string) bool { return path.Base(dir) == binary })
	}
	if programs = slices.Compact(programs); len(programs) != 1 {
		return ""
	}
	return programs[0]
}

// takePrograms gives the project the image's server and steps, and takes the code of Go out of the
// image's files.
func (i *goImage) takePrograms(g *goProject) {
	binaries := append(slices.Clone(g.names), i.binary())
	for _, b := range i.builds {
		binaries = append(binaries, b.output)
	}
	args := i.Given[slices.Index(i.Given, "--")+1:] // a script's arguments may begin with the program, or have it after --
	if len(args) > 0 && (strings.Contains(args[0], "/") && args[0][0] != '-' || slices.Contains(binaries, args[0])) {
		args = args[1:]
	}
	if i.binary() != "" {
		args = i.Server.Args[1:]
	}
	g.server.args, g.server.dir = args, i.Server.Dir
	maps.Copy(g.server.env, i.Server.Env)
	for _, c := range i.Before {
		if path.Base(c.Args[0]) != i.binary() || c.Beside || !dockerfile.Known(c.Args...) {
			g.imageNotef("%s is left out of the start; only the server's own program can run before it", c)
			continue
		}
		g.addStep(i.Image, program{module: g.server.module, args: c.Args[1:], env: c.Env, dir: c.Dir}, c, i.Before)
	}
	i.Files = slices.DeleteFunc(i.Files, func(f dockerfile.File) bool {
		isBinary := slices.Contains(binaries, path.Base(f.Path)) || f.Made != "" && slices.Contains(binaries, path.Base(f.Made))
		return isBinary && !f.IsDir && !dockerfile.BuildOutput.MatchString(path.Base(f.Made)) ||
			f.Source != "" && hasOnlyGo(g.root, f.Source)
	})
}

// takeFlags gives a project the tags of a program. It reports whether a step compiles that program.
// Notes name the file with the steps.
func (i *goImage) takeFlags(p *project, program, file string) bool {
	builds := only(i.builds, func(b goBuild) bool { return b.program == program })
	if len(builds) == 0 {
		return false
	}
	b := builds[len(builds)-1]
	tags := b.flags["tags"]
	if _, areComputed := b.flags[dockerfile.Unknown]; areComputed && tags == "" {
		tags = dockerfile.Unknown
	}
	for tag := range strings.FieldsSeq(strings.ReplaceAll(tags, ",", " ")) {
		if !dockerfile.Known(tag) {
			p.notef("%s: a command computes build tags, or flags that may have some; add them to `build-tags`", file)
		} else if !slices.Contains(linkingTags, tag) {
			p.tags = appendNew(p.tags, tag)
		}
	}
	if experiment := b.env["GOEXPERIMENT"]; experiment != "" {
		p.notef("%s: it builds with GOEXPERIMENT=%s; set that variable when you deploy", file, experiment)
	}
	var computed []string
	flags := secretValues(i.Service.Secrets).replace(b.flags["ldflags"], dockerfile.Unknown+"%.0s")
	for _, m := range slices.Backward(linkedVariable.FindAllStringSubmatch(flags, -1)) { // the last value counts
		name, value, _ := strings.Cut(m[1]+m[2]+m[3], "=")
		switch {
		case slices.ContainsFunc(p.linked, func(other string) bool { return strings.HasPrefix(other, name+"=") }):
		case !dockerfile.Known(name, value), value == "": // of a variable that only a real build has
			computed = slices.Insert(computed, 0, strings.ReplaceAll(path.Base(name), dockerfile.Unknown, "…"))
		default:
			p.linked = slices.Insert(p.linked, 0, name+"="+value)
		}
	}
	if computed != nil {
		p.notef("%s: init can't take the values of %s; if the program needs these variables, add them to `build-variables`",
			file, someOf(computed))
	}
	return true
}

// hasOnlyGo reports whether a file or a directory is source code and nothing else.
func hasOnlyGo(root fs.FS, top string) (found bool) {
	err := fs.WalkDir(root, top, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if found = goFile.MatchString(name); !found {
			return fs.SkipAll
		}
		return nil
	})
	return found && err == nil
}
