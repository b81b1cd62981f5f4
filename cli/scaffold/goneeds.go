package scaffold

import (
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/wasmatrix/wasmatrix/cli/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/fact"
)

// emptyEnvFile is what a program gets in place of .env. godotenv fails without that file.
const emptyEnvFile = "wasmatrix.env.example"

var (
	// builtPages matches the usual results of a front end's build.
	builtPages = regexp.MustCompile(`/(dist|build|out|\.output)(/|$)`)
	readsEnv   = regexp.MustCompile(`godotenv|gotenv|cleanenv|spf13/viper`)
)

// followMakefile takes the tags and generators of `make build`.
func (g *goProject) followMakefile(program string) {
	var steps goSteps
	steps.addMake(g.goSource, ".", []string{"build"}, nil)
	steps.describe(&g.result, program, "Makefile")
}

// complete adds what a program needs besides its code: builds, variables and data.
func (g *goProject) complete(program string) error {
	p, imports := &g.result, map[string]bool{}
	var embeds []string
	for _, pkg := range g.partsOf(program) {
		maps.Copy(imports, pkg.imports)
		embeds = append(embeds, pkg.embeds...)
	}
	names := slices.Sorted(maps.Keys(imports))
	for _, name := range names {
		if advice, mayWork := gobuild.Alternative(name); !mayWork {
			p.notef("%s can't work: %s", name, advice)
		}
	}
	p.Builds = slices.Concat(g.frontEnds(embeds), p.Builds, g.missingTemplates())
	p.guestDir = strings.TrimSuffix(p.env["PWD"], "/")
	if err := g.takeVariables(only(names, readsEnv.MatchString)); err != nil {
		return err
	}
	return g.takeData(embeds)
}

// frontEnds returns the builds of the packages whose results the program embeds.
func (g *goProject) frontEnds(embeds []string) (lines []string) {
	isMissing := func(pattern string) bool {
		dir, _, _ := strings.Cut(pattern, "*")
		return !g.result.holds(path.Clean(dir), func(name string) bool { return path.Base(name)[0] != '.' })
	}
	for _, dir := range g.manifests {
		n, err := openNodeProject(g.result.local(dir))
		if err != nil || n.manifest.Scripts["build"] == "" || auxiliary.MatchString(dir) {
			continue
		}
		if slices.ContainsFunc(embeds, func(pattern string) bool { // a build may write elsewhere
			return isBelow("/"+dir, "/"+pattern) && g.isUntrackedBuild(pattern, dir) || isMissing(pattern)
		}) {
			lines = append(lines, within(dir, n.packageManager()+" install && "+n.packageManager()+" run build"))
		}
	}
	return lines
}

// isUntrackedBuild reports whether a path has the name of a build that Git ignores. A build that is
// checked in needs no tools for JavaScript.
func (g *goProject) isUntrackedBuild(name, frontEnd string) bool {
	build := builtPages.FindStringSubmatch("/" + name)
	return build != nil && slices.ContainsFunc([]string{".", frontEnd}, func(dir string) bool {
		text, _ := fs.ReadFile(g.root, path.Join(dir, ".gitignore")) // a project needs none
		return slices.ContainsFunc(strings.Fields(string(text)), func(rule string) bool {
			rule = strings.TrimPrefix(strings.TrimRight(rule, "/*"), "**/")
			return rule == build[1] || path.Base(rule) == build[1] && isBelow(path.Join(dir, rule), name)
		})
	})
}

// missingTemplates returns the command that generates the code of templ, if Git doesn't have it.
func (g *goProject) missingTemplates() []string {
	const templ = "github.com/a-h/templ"
	isGenerated := func(name string) bool { return g.result.has(strings.TrimSuffix(name, ".templ") + "_templ.go") }
	text, _ := fs.ReadFile(g.root, "go.mod") // the build reports mistakes
	mod, err := modfile.ParseLax("go.mod", text, nil)
	if err != nil || len(only(g.templates, isGenerated)) == len(g.templates) {
		return nil
	}
	for _, r := range mod.Require {
		if r.Mod.Path == templ {
			return []string{shellLine([]string{"go", "run", templ + "/cmd/templ@" + r.Mod.Version, "generate"})}
		}
	}
	return nil
}

// takeVariables makes secrets of .env. If the program has packages that read that file, it gets one
// without values.
func (g *goProject) takeVariables(readers []string) error {
	p := &g.result
	p.EnvFiles = only([]string{".env"}, p.has)
	if err := p.takeDotEnv(); err != nil || len(readers) == 0 || len(p.secrets) == 0 {
		return err
	}
	text := "# The program gets this file as .env. The values come from app-secrets in wasmatrix.yaml.\n"
	if len(readers) == 1 && strings.Contains(readers[0], "viper") { // it needs the names, but others may clear those variables
		text += strings.Join(p.secrets, "=\n") + "=\n"
	}
	p.created, p.files = map[string]string{emptyEnvFile: text}, append(p.files, emptyEnvFile+":"+p.guestDir+"/.env")
	return nil
}

// takeData finds the uploads and databases. A Go program gets only the listed files, so nothing
// needs to be ignored.
func (g *goProject) takeData(embeds []string) error {
	p := &g.result
	unsure, err := p.findData(nil)
	isEmbedded := func(name string) bool {
		return slices.ContainsFunc(embeds, func(pattern string) bool {
			return isBelow("/"+pattern, "/"+name) || isBelow("/"+name, "/"+pattern)
		})
	}
	for _, rule := range p.ignored {
		if dir, ok := strings.CutSuffix(rule, "/*"); ok && p.has(dir) {
			p.mkdir = append(p.mkdir, p.guestDir+"/"+dir)
		}
	}
	private := slices.Concat(upload.EnvFiles(p.dir), p.Data)
	for _, rule := range p.ignored {
		private = append(private, only([]string{strings.TrimSuffix(rule, "/*")}, p.has)...)
	}
	p.ignored, p.Data = nil, slices.DeleteFunc(p.Data, isEmbedded)
	p.files = g.mountsWithout(p.files, private)
	if len(p.files) >= fact.MaxMounts {
		p.notef("`files` can have at most %d entries: move uploads and env files out of the listed directories", fact.MaxMounts-1)
	}
	for _, name := range p.Data {
		p.HasDatabases = p.HasDatabases || p.holds(name, func(file string) bool { return isSQLite(p.local(file)) })
		if isSQLite(p.local(name)) && path.Dir(name) != "." {
			p.mkdir = append(p.mkdir, p.guestDir+"/"+path.Dir(name))
		}
	}
	p.mkdir = slices.Compact(slices.Sorted(slices.Values(p.mkdir)))
	for _, name := range unsure {
		isMounted := slices.ContainsFunc(p.files, func(mount string) bool { return strings.HasPrefix(mount, name+":") })
		if !isMounted && !isEmbedded(name) && g.packages[name] == nil {
			p.notef("the program doesn't get %s: add it to `files`, or copy it with `wasmatrix volume put` if it changes", name)
		}
	}
	return err
}

// mountsWithout returns entries of `files` that leave out some paths. A directory that contains
// such a path is replaced with its other entries.
func (g *goProject) mountsWithout(mounts, private []string) (kept []string) {
	for _, mount := range mounts {
		source, target, _ := strings.Cut(mount, ":")
		switch {
		case slices.Contains(private, source):
		case slices.ContainsFunc(private, func(name string) bool { return isBelow(source, name) }):
			entries, _ := fs.ReadDir(g.root, source) // findData has named what can't be read
			var inner []string
			for _, entry := range entries {
				if name := path.Join(source, entry.Name()); !hasOnlyGo(g.root, name) {
					inner = append(inner, name+":"+path.Join(target, entry.Name()))
				}
			}
			kept = append(kept, g.mountsWithout(inner, private)...)
		default:
			kept = append(kept, mount)
		}
	}
	return kept
}
