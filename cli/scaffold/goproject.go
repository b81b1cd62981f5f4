package scaffold

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/module"
)

// goProject chooses the program of a Go project, and its Dockerfile.
type goProject struct {
	*goSource

	names  []string   // what the project is called
	images []*goImage // the most likely one first
	result project
}

var (
	// auxiliary matches the paths of programs that are not the product.
	auxiliary = regexp.MustCompile(`(^|/)(tools?|scripts?|hack|examples?|demos?|docs?|tests?|testing|e2e|integration|mocks?|` +
		`bench(marks?)?|contrib|plugins?|dev|gen(erate|erator)?)($|[/_-])`)
	// notForProduction matches the paths of Dockerfiles for other purposes.
	notForProduction = regexp.MustCompile(`(?i)(^|[/._-])(dev|development|debug|tests?|e2e|integration|examples?|docs?)($|[/._-])`)
)

func readGoProject(dir string, choices Choices) (*project, error) {
	source, err := readGoSource(os.DirFS(dir))
	if err != nil {
		return nil, err
	}
	unversioned, _, _ := module.SplitPathVersion(source.modules["."])
	g := &goProject{goSource: source, names: []string{filepath.Base(dir), path.Base(unversioned)}, result: project{dir: dir}}
	if err := g.readImages(choices.Dockerfile); err != nil {
		return nil, err
	}
	program, err := g.chooseProgram(choices)
	if err != nil {
		return nil, err
	}
	p := &g.result
	p.Module = asModule(program)
	if image := g.chooseImage(program, choices.Dockerfile != ""); image != nil {
		image.describe(p, g, program)
	} else {
		g.followMakefile(program)
		p.takeUsualFiles(g.root, "/")
		if len(p.files) > 0 {
			p.notef("check that `files` has all that the program reads, and no keys that must stay on this machine")
		}
	}
	if err := g.complete(program); err != nil {
		return nil, invalid("%s", err)
	}
	var commands []string
	for _, pkg := range g.partsOf(program) {
		commands = append(commands, pkg.commands...)
		for name := range pkg.imports {
			p.imports.WriteString(strconv.Quote(name))
		}
	}
	commands = slices.DeleteFunc(commands, func(name string) bool { // the top command has the program's name
		return name == path.Base(program) || name == "server" && slices.Contains(g.names, name)
	})
	if len(p.args) == 0 && len(commands) > 0 {
		p.args = []string{slices.Min(commands)}
	}
	return p, nil
}

// readImages reads the Dockerfile that the user has given, or else all that may be for production.
func (g *goProject) readImages(given string) error {
	if given == "none" {
		return nil
	}
	if given != "" {
		if !filepath.IsLocal(g.relative(given)) {
			return invalid("--dockerfile %s: must be a file in %s", given, g.result.dir)
		}
		image, err := readGoImage(g.goSource, g.relative(given))
		if err != nil {
			return invalid("--dockerfile: %w", err)
		}
		image.preferred, g.images = true, []*goImage{image}
		return nil
	}
	names := slices.DeleteFunc(g.dockerfiles, notForProduction.MatchString)
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Or(strings.Count(a, "/")-strings.Count(b, "/"), len(path.Base(a))-len(path.Base(b)))
	})
	for _, name := range names {
		image, err := readGoImage(g.goSource, name)
		if err != nil {
			g.result.notef("%s; this file is ignored", err)
			continue
		}
		image.preferred = !strings.ContainsAny(name, "/._-")
		g.images = append(g.images, image)
	}
	return nil
}

func (g *goProject) relative(name string) string {
	if below, err := filepath.Rel(g.result.dir, name); err == nil {
		name = below
	}
	return filepath.ToSlash(filepath.Clean(name))
}

func (g *goProject) chooseProgram(choices Choices) (string, error) {
	if given := g.relative(choices.Module); choices.Module != "" {
		if !g.mayBeProgram(given) {
			return "", invalid("--program %s: no package main is in this directory; the project has %s", choices.Module,
				cmp.Or(strings.Join(asModules(g.programs()), ", "), "none"))
		}
		return given, nil
	}
	likely := g.likelyPrograms()
	switch len(likely) {
	case 0:
		return "", invalid("%s has a go.mod, but no package main; for a new app, give a new directory", g.result.dir)
	case 1:
		others := slices.DeleteFunc(g.programs(), func(dir string) bool { return dir == likely[0] || auxiliary.MatchString(dir) })
		if others = only(others, g.serves); len(others) > 0 {
			g.result.notef("these programs may be servers, too: %.200s; choose one with --program", strings.Join(asModules(others), ", "))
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
func (g *goProject) likelyPrograms() []string {
	all := g.programs()
	products := only(all, func(dir string) bool { return !auxiliary.MatchString(dir) || g.hasName(dir) })
	servers := only(products, g.serves)
	if len(g.images) > 0 && g.images[0].preferred {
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
	all = prefer(all, func(dir string) bool {
		return slices.ContainsFunc(g.images, func(i *goImage) bool { return i.program == dir }) || g.hasName(dir)
	})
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
		return i.preferred || slices.ContainsFunc(append(slices.Clone(g.names), path.Base(program)), func(name string) bool {
			return name != "." && strings.HasPrefix(path.Base(i.Program), name)
		})
	})
	if len(fitting) == 0 {
		if len(g.images) > 0 {
			g.result.notef("no Dockerfile seems to start %s, so none was used; choose one with --dockerfile", asModule(program))
		}
		return nil
	}
	if len(fitting) > 1 && !fitting[0].preferred {
		g.result.notef("%s starts the program, too; choose a Dockerfile with --dockerfile", fitting[1].name)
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
