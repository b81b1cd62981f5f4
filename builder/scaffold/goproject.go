package scaffold

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/module"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
)

// goProject chooses the program of a Go project, and its Dockerfile.
type goProject struct {
	project
	*goSource

	imported []string   // by the chosen program
	names    []string   // what the project is called
	images   []*goImage // the most likely one first
}

var (
	// auxiliary matches the paths of programs that are not the product.
	auxiliary = regexp.MustCompile(`(^|/)(tools?|scripts?|hack|examples?|demos?|docs?|tests?|testing|e2e|integration|mocks?|` +
		`bench(marks?)?|contrib|plugins?|dev|gen(erate|erator)?)($|[/_-])`)
)

func readGoProject(base project, choices Choices) (*project, error) {
	source, err := readGoSource(os.DirFS(base.dir))
	if err != nil {
		return nil, err
	}
	unversioned, _, _ := module.SplitPathVersion(source.modules["."])
	g := &goProject{project: base, goSource: source, names: []string{filepath.Base(base.dir), path.Base(unversioned)}}
	images, err := g.readImages(choices, g.names)
	if err != nil {
		return nil, err
	}
	for _, image := range images {
		g.images = append(g.images, newGoImage(source, image))
	}
	main, err := g.chooseProgram(choices)
	if err != nil {
		return nil, err
	}
	g.server = program{module: asModule(main), dir: "/", env: map[string]string{}}
	image := g.chooseImage(main, choices.Dockerfile != "")
	if err := g.complete(main, image); err != nil {
		return nil, invalid("%s", err)
	}
	if image == nil || !image.HasCommand || image.binary() == "" {
		g.guessSubcommand(main)
	}
	return &g.project, nil
}

// guessSubcommand starts a program without arguments with its subcommand for a server.
func (g *goProject) guessSubcommand(program string) {
	var commands []string
	for _, pkg := range g.partsOf(program) {
		commands = append(commands, pkg.commands...)
	}
	commands = slices.DeleteFunc(commands, func(name string) bool { // the top command has the program's name
		return name == path.Base(program) || name == "server" && slices.Contains(g.names, name)
	})
	if len(g.server.args) == 0 && len(commands) > 0 {
		g.server.args = []string{slices.Min(commands)}
		g.notef("the argument %s is a guess at the command that starts the server: check it", g.server.args[0])
	}
}

func (g *goProject) chooseProgram(choices Choices) (string, error) {
	if given := g.relative(choices.Module); choices.Module != "" {
		if !g.mayBeProgram(given) {
			return "", invalid("--program %s: no package main is in this directory; the project has %s", choices.Module,
				cmp.Or(strings.Join(asModules(g.mains()), ", "), "none"))
		}
		return given, nil
	}
	likely := g.likelyPrograms(choices.Dockerfile != "")
	switch len(likely) {
	case 0:
		return "", invalid("%s has a go.mod, but no package main; for a new app, give a new directory", g.dir)
	case 1:
		others := slices.DeleteFunc(g.mains(), func(dir string) bool { return dir == likely[0] || auxiliary.MatchString(dir) })
		if others = only(others, g.serves); len(others) > 0 {
			g.notef("these programs may be servers, too: %.200s; choose one with --program", strings.Join(asModules(others), ", "))
		}
		return likely[0], nil
	}
	if likely = asModules(likely); choices.Ask != nil {
		if answer := choices.Ask(likely); answer != "" {
			return path.Clean(answer), nil
		}
	}
	return "", invalid("can't tell which program is the server: %s; choose one, as in `wasmatrix init --program %s`",
		strings.Join(likely, ", "), likely[0])
}

// likelyPrograms returns the programs that the project gives equal reasons to run.
func (g *goProject) likelyPrograms(imageIsGiven bool) []string {
	all := g.mains()
	products := only(all, func(dir string) bool { return !auxiliary.MatchString(dir) || g.hasName(dir) })
	servers := only(products, g.serves)
	if len(g.images) > 0 && (imageIsGiven || isDefault(g.images[0].Image)) {
		if i := g.images[0]; i.program != "" && (len(servers) == 0 || len(i.Ports) > 0 || g.serves(i.program)) {
			return []string{i.program}
		}
	}
	switch examples := only(all, g.serves); {
	case len(servers) > 0:
		all = servers
	case len(products) == 0:
		return prefer(prefer(all, g.serves), func(dir string) bool { return g.packages[dir].serves })
	default: // a product may start its server through a dependency
		all = slices.Concat(products, examples)
	}
	isStarted := func(dir string) bool {
		return slices.ContainsFunc(g.images, func(i *goImage) bool { return i.program == dir })
	}
	all = prefer(all, func(dir string) bool { return isStarted(dir) || g.hasName(dir) })
	all = prefer(all, func(dir string) bool { return g.hasName(dir) && isStarted(dir) })
	if len(servers) == 0 {
		return all
	}
	return prefer(prefer(all, g.listens), func(dir string) bool { return g.packages[dir].listens })
}

// hasName reports whether a program is named after the project, or as a server.
func (g *goProject) hasName(program string) bool {
	name := path.Base(program)
	return !auxiliary.MatchString(path.Dir(program)) && slices.ContainsFunc(g.names, func(project string) bool {
		return slices.Contains([]string{".", "server", project, project + "d", project + "-server"}, name)
	})
}

// chooseImage returns the Dockerfile that starts a program, or nil.
func (g *goProject) chooseImage(program string, given bool) *goImage {
	fitting := only(g.images, func(i *goImage) bool {
		if given || i.program != "" {
			return given || i.program == program
		}
		isFinished := slices.ContainsFunc(i.Files, func(f dockerfile.File) bool {
			return f.Made != "" && path.Base(f.Made) == i.binary()
		})
		if isFinished && len(only(g.mains(), g.serves)) == 1 && g.serves(program) {
			return true
		}
		return isDefault(i.Image) || slices.ContainsFunc(append(slices.Clone(g.names), path.Base(program)), func(name string) bool {
			return name != "." && strings.HasPrefix(i.binary(), name)
		})
	})
	if len(fitting) == 0 {
		if len(g.images) > 0 {
			g.notef("no Dockerfile seems to start %s, so none was used; choose one with --dockerfile", asModule(program))
		}
		return nil
	}
	fitting = prefer(fitting, func(i *goImage) bool { return i.binary() != "" || isDefault(i.Image) })
	if len(fitting) > 1 && !isDefault(fitting[0].Image) {
		g.notef("%s starts the program, too; choose a Dockerfile with --dockerfile", fitting[1].Name)
	}
	return fitting[0]
}

func only[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !keep(one) })
}

// prefer is like only, but returns all if nothing would be left.
func prefer[T any](all []T, keep func(T) bool) []T {
	if some := only(all, keep); len(some) > 0 {
		return some
	}
	return all
}

func asModule(dir string) string { return strings.TrimSuffix("./"+dir, "/.") }

func asModules(dirs []string) (all []string) {
	for _, dir := range dirs {
		all = append(all, asModule(dir))
	}
	return all
}
