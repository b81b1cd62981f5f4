package scaffold

import (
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
	goSteps

	name      string
	preferred bool   // the user has named it, or `docker build` reads it by default
	program   string // the directory of the program that it starts, or "" if that is unknown
}

var (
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
		i.add(s, step.Args, step.Env, step.Source)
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
	if !i.goSteps.describe(p, program, i.name) {
		p.imageNotef("it doesn't run `go build` itself; if the program needs build tags, add `build-tags`")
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
