package scaffold

import (
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/gobuild"
)

// emptyEnvFile is what a program gets in place of .env. godotenv fails without that file.
const emptyEnvFile = "wasmatrix.env.example"

var (
	// builtPages matches the usual results of a front end's build.
	builtPages = regexp.MustCompile(`^.*/(dist|build|out|\.output)\b`)
	readsEnv   = regexp.MustCompile(`godotenv|gotenv|cleanenv|spf13/viper`)
)

// complete adds what a program needs besides its code: builds, files, variables and data. The image
// may be nil.
func (g *goProject) complete(program string, image *goImage) error {
	g.readParts(program)
	if image != nil {
		g.followImage(program, image)
	} else {
		g.followRelease(program)
		g.addFrontEnds(g.embeds)
		g.takeUsualFiles(".", "/")
		if len(g.files) > 0 {
			g.notef("check that `files` has all that the program reads, and no keys that must stay on this machine")
		}
	}
	for _, name := range g.imported {
		g.imports += strconv.Quote(name)
		if advice, mayWork := gobuild.Alternative(name); !mayWork {
			g.notef("%s can't work: %s", name, advice)
		}
	}
	for _, line := range g.missingTemplates() {
		g.addBuild(".", line)
	}
	g.guestDir = strings.TrimSuffix(g.server.dir, "/")
	if err := g.takeVariables(only(g.imported, readsEnv.MatchString)); err != nil {
		return err
	}
	return g.takeData(g.embeds, func(dir string) bool { return g.packages[dir] != nil })
}

// followImage takes the settings of an image. If that only copies a finished binary, as with
// GoReleaser, the build comes from another Dockerfile or from the Makefile.
func (g *goProject) followImage(program string, image *goImage) {
	g.Dockerfile = image.Name
	image.takePrograms(g)
	compiles := func(i *goImage) bool { return i.program == program && len(i.builds) > 0 }
	switch at := slices.IndexFunc(g.images, compiles); {
	case g.followBuild(program, image, image.Name):
	case at >= 0:
		g.followBuild(program, g.images[at], g.images[at].Name)
	case !g.followRelease(program):
		g.imageNotef("it doesn't run `go build` itself; if the program needs build tags, add `build-tags`")
	}
	read := slices.Clone(g.embeds)
	for _, f := range image.Files {
		if dockerfile.BuildOutput.MatchString(f.Source) {
			read = append(read, f.Source)
		}
	}
	g.addFrontEnds(read)
	g.takeImage(image.Image, layout{})
}

// followBuild takes the tags and the steps of an image, and reports whether it compiles the
// program. Notes name the file with the steps.
func (g *goProject) followBuild(program string, image *goImage, file string) bool {
	compiles := image.takeFlags(&g.project, program, file)
	if compiles && len(g.tags) > 0 {
		g.readParts(program)
	}
	for n, step := range image.Steps { // if Git has the results, the generators can only fail
		if g.hasGenerated && isGoCommand(step.Args) && step.Args[1] == "generate" && len(step.Tools) > 0 {
			image.Steps[n].Kind = dockerfile.Other
		}
	}
	g.takeSteps(image.Image)
	return compiles
}

// followRelease follows GoReleaser's command and `make build`, and reports whether one of them
// compiles the program.
func (g *goProject) followRelease(program string) (compiles bool) {
	follow := func(file string, command ...string) bool {
		return g.followBuild(program, newGoImage(g.goSource, dockerfile.Assume(g.root, "/src", command...)), file)
	}
	files, _ := fs.Glob(g.root, ".goreleaser*.y*ml") // the pattern is valid
	compiles = slices.ContainsFunc(files, func(name string) bool { return follow(name, "sh", "-c", goReleaserScript(g.root, name)) })
	return follow("Makefile", "make", "build") || compiles
}

// readParts finds what a program imports and embeds. Build tags may add to both.
func (g *goProject) readParts(program string) {
	source := g.goSource
	if len(g.tags) > 0 {
		source, _ = readGoSource(g.root, g.tags...) // the same files have been read before
	}
	g.embeds, g.imported = nil, nil
	for _, pkg := range source.partsOf(program) {
		g.embeds, g.imported = append(g.embeds, pkg.embeds...), slices.AppendSeq(g.imported, maps.Keys(pkg.imports))
	}
	g.imported = slices.Compact(slices.Sorted(slices.Values(g.imported)))
}

// addFrontEnds builds the packages whose results the program reads, unless the steps build one.
func (g *goProject) addFrontEnds(read []string) {
	if g.buildsWithNode() {
		g.addMissingInstalls()
		return
	}
	isMissing := func(pattern string) bool {
		dir, _, _ := strings.Cut(pattern, "*")
		return !g.holds(path.Clean(dir), func(name string) bool { return path.Base(name)[0] != '.' })
	}
	var lines []buildLine
	for _, dir := range g.manifests {
		n, err := openNodeProject(project{dir: g.local(dir)})
		if err != nil || auxiliary.MatchString(dir) {
			continue
		}
		script := n.scriptWriting(dir, read)
		if script == "" && n.manifest.Scripts["build"] != "" && slices.ContainsFunc(read, func(pattern string) bool {
			build := builtPages.FindString("/" + pattern) // one that is checked in needs no tools for JavaScript
			return isBelow("/"+dir, "/"+pattern) && build != "" && g.isUntracked(build[1:]) || isMissing(pattern)
		}) {
			script = "build"
		}
		if script != "" {
			g.builds = slices.DeleteFunc(g.builds, func(b buildLine) bool { return b.installs && b.dir == dir })
			lines = append(lines, buildLine{dir, n.packageManager() + " install", true},
				buildLine{dir: dir, text: n.packageManager() + " run " + shellLine([]string{script})})
			lines = append(lines, g.copiesToEmbed(dir, only(g.embeds, isMissing))...)
		}
	}
	g.builds = append(lines, g.builds...)
}

// addMissingInstalls installs the packages of each front end that the steps build without doing so.
func (g *goProject) addMissingInstalls() {
	for _, b := range only(g.builds, func(b buildLine) bool { return !b.installs && nodeTool.MatchString(b.text) }) {
		n, err := openNodeProject(project{dir: g.local(b.dir)})
		isInstalled := slices.ContainsFunc(g.builds, func(other buildLine) bool {
			return other.installs && isBelow(path.Join("/", other.dir), path.Join("/", b.dir))
		})
		if err == nil && !isInstalled && len(n.manifest.Dependencies)+len(n.manifest.DevDependencies) > 0 {
			g.builds = slices.Insert(g.builds, 0, buildLine{b.dir, n.packageManager() + " install", true})
		}
	}
}

// copiesToEmbed puts the build of the package in dir where the program embeds a missing build, as
// the project's script for releases would.
func (g *goProject) copiesToEmbed(dir string, missing []string) (lines []buildLine) {
	outputs := only(g.outputsOf(dir), filepath.IsLocal)
	at := slices.IndexFunc(outputs, dockerfile.BuildOutput.MatchString)
	for _, pattern := range missing {
		to := strings.TrimPrefix(builtPages.FindString("/"+pattern), "/")
		if at >= 0 && to != "" && !overlaps(outputs, to) && filepath.IsLocal(g.resolve(to)) {
			from := "./" + outputs[at]
			line := "(test ! -d " + shellLine([]string{from}) + " || " + shellLine([]string{"cp", "-R", from + "/.", "./" + to}) + ")"
			lines = appendNew(lines, buildLine{dir: ".", text: line})
		}
	}
	return lines
}

// scriptWriting returns the script of the package in dir that writes one of some paths outside of
// that package, or "".
func (n *nodeProject) scriptWriting(dir string, paths []string) string {
	for _, name := range slices.Sorted(maps.Keys(n.manifest.Scripts)) {
		for _, m := range outputOption.FindAllStringSubmatch(n.manifest.Scripts[name], -1) {
			if strings.HasPrefix(m[1], "../") && overlaps(paths, path.Join(dir, m[1])) && !developmentScript.MatchString(name) {
				return name
			}
		}
	}
	return ""
}

// missingTemplates returns the command that generates the code of templ, if Git doesn't have it.
func (g *goProject) missingTemplates() []string {
	const templ = "github.com/a-h/templ"
	isGenerated := func(name string) bool { return g.has(strings.TrimSuffix(name, ".templ") + "_templ.go") }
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
	p := &g.project
	if p.service.File == "" || len(readers) > 0 {
		p.EnvFiles = only([]string{".env"}, p.has)
	}
	p.dropUnshippedEnvFiles()
	if err := p.takeDotEnv(); err != nil || len(readers) == 0 || len(p.EnvFiles) == 0 {
		return err
	}
	text := "# The program gets this file as .env. The values come from app-secrets in wasmatrix.yaml.\n"
	if len(readers) == 1 && strings.Contains(readers[0], "viper") { // it needs the names, but others may clear those variables
		for _, name := range appendNew(slices.Clone(p.secrets), p.service.FromFiles...) {
			text += name + "=\n"
		}
	}
	p.create(emptyEnvFile, text)
	p.files = append(p.files, emptyEnvFile+":"+p.guestDir+"/.env")
	return nil
}

// takeData finds the uploads and databases of a compiled program, which contains some files and has
// its source in some directories. It gets only the listed files, so nothing needs to be ignored.
func (p *project) takeData(embeds []string, isSource func(dir string) bool) error {
	unsure, err := p.findData()
	isEmbedded := func(name string) bool { return overlaps(embeds, name) }
	for _, rule := range p.ignored {
		if dir, ok := strings.CutSuffix(rule, "/*"); ok && p.has(dir) {
			p.mkdir = append(p.mkdir, p.guestPath(dir))
		}
	}
	p.files = p.mountsWithout(p.files, p.privatePaths())
	p.ignored, p.Data = nil, slices.DeleteFunc(p.Data, isEmbedded)
	for _, name := range p.Data {
		p.HasDatabases = p.HasDatabases || p.holds(name, func(file string) bool { return isSQLite(p.local(file)) })
		if isSQLite(p.local(name)) && path.Dir(name) != "." {
			p.mkdir = append(p.mkdir, p.guestPath(path.Dir(name)))
		}
	}
	for _, name := range unsure {
		isMounted := slices.ContainsFunc(p.files, func(mount string) bool { return strings.HasPrefix(mount, name+":") })
		if !isMounted && !isEmbedded(name) && !isSource(name) {
			p.notef("the program doesn't get %s: add it to `files`, or copy it with `wasmatrix volume put` if it changes", name)
		}
	}
	return err
}
