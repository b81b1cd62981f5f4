package scaffold

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/dockerfile"
)

// goImage is a Dockerfile of a Go project.
type goImage struct {
	*dockerfile.Image

	name      string
	preferred bool   // the user has named it, or `docker build` reads it by default
	program   string // the directory of the program that it starts, or "" if that is unknown
	builds    []goBuild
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
	// compilerVariable matches the variables that only the go command reads.
	compilerVariable = regexp.MustCompile(
		`^(CGO_.*|GO(PATH|ROOT|BIN|OS|ARCH|FLAGS|PROXY|PRIVATE|SUMDB|(MOD)?CACHE|TOOLCHAIN|111MODULE))$`)
	goFile = regexp.MustCompile(`\.go$|(^|/)go\.(mod|sum|work)$`)
)

func readGoImage(s *goSource, name string) (*goImage, error) {
	image, err := dockerfile.Read(s.root, name)
	if err != nil {
		return nil, err
	}
	i := &goImage{Image: image, name: name}
	for _, step := range image.Steps {
		if a := step.Args; len(a) > 1 && (path.Base(a[0]) == "go" || a[0] == "xx-go") && (a[1] == "build" || a[1] == "install") {
			flags, packages := goFlags(slices.Concat(strings.Fields(step.Env["GOFLAGS"]), a[2:]))
			for _, pkg := range packages {
				i.addBuild(s, pkg, goBuild{flags: flags, env: step.Env}, step.Source)
			}
		}
	}
	switch command := path.Base(i.Program); {
	case command == "go" && len(i.Args) > 1 && i.Args[0] == "run":
		flags, rest := goFlags(i.Args[1:])
		i.addBuild(s, rest[0], goBuild{flags: flags, output: command}, path.Clean)
		i.Args = slices.DeleteFunc(rest[1:], goFile.MatchString)
	case slices.Contains([]string{"go", "air", "dlv", "reflex", "CompileDaemon"}, command):
		i.Notes = append(i.Notes, "can't tell which program "+command+" starts, so its arguments are left out")
		i.Program, i.Args = "", nil
	}
	i.program = i.started(s)
	return i, nil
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
		i.builds = append(i.builds, goBuild{program: program, output: output, flags: b.flags, env: b.env})
	}
}

// started returns the directory of the program that the image starts, or "".
func (i *goImage) started(s *goSource) string {
	binary := path.Base(i.Program)
	for _, f := range i.Files {
		if path.Base(f.Path) == path.Base(i.Program) && f.Made != "" {
			binary = path.Base(f.Made)
		}
	}
	var programs []string
	for _, b := range prefer(i.builds, func(b goBuild) bool { return b.output == binary }) {
		programs = append(programs, b.program)
	}
	if programs == nil && i.Program != "" { // make or an earlier step builds it
		programs = only(s.programs(), func(dir string) bool { return path.Base(dir) == binary })
	}
	if programs = slices.Compact(programs); len(programs) != 1 {
		return ""
	}
	return programs[0]
}

// describe gives a project the settings of the image.
func (i *goImage) describe(p *project, g *goProject, program string) {
	binaries := slices.Concat(g.names, []string{path.Base(i.Program)})
	for _, b := range i.builds {
		binaries = append(binaries, b.output)
	}
	if i.Program == "" { // a script's arguments may begin with the program, or have it after --
		i.Args = i.Args[slices.Index(i.Args, "--")+1:]
		if len(i.Args) > 0 && (strings.Contains(i.Args[0], "/") && i.Args[0][0] != '-' || slices.Contains(binaries, i.Args[0])) {
			i.Args = i.Args[1:]
		}
	}
	maps.DeleteFunc(i.Env, func(name, _ string) bool { return compilerVariable.MatchString(name) })
	i.Files = slices.DeleteFunc(i.Files, func(f dockerfile.File) bool {
		isBinary := slices.Contains(binaries, path.Base(f.Path)) || f.Made != "" && slices.Contains(binaries, path.Base(f.Made))
		return isBinary && !f.IsDir || f.Source != "" && hasOnlyGo(g.root, f.Source)
	})
	p.takeImage(g.root, i.name, i.Image)
	if builds := only(i.builds, func(b goBuild) bool { return b.program == program }); len(builds) > 0 {
		builds[len(builds)-1].describe(p)
	} else {
		p.imageNotef("it doesn't run `go build` itself; if the program needs build tags, add `build-tags`")
	}
}

func (b goBuild) describe(p *project) {
	for tag := range strings.FieldsSeq(strings.ReplaceAll(b.flags["tags"], ",", " ")) {
		if !dockerfile.Known(tag) {
			p.imageNotef("a command computes build tags; add them to `build-tags`")
		} else if !slices.Contains(linkingTags, tag) {
			p.tags = append(p.tags, tag)
		}
	}
	if experiment := b.env["GOEXPERIMENT"]; experiment != "" {
		p.imageNotef("it builds with GOEXPERIMENT=%s; set that variable when you deploy", experiment)
	}
	if strings.Contains(b.flags["ldflags"], "-X") {
		p.imageNotef("it sets variables with -ldflags -X; if the program needs them, set GOFLAGS when you deploy")
	}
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
