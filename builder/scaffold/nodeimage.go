package scaffold

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// A deploy sends the whole project, but an image may have only a part of it. The rest can change
// what the app does, as a developer's config/local.json would.

// readByDeploy matches the files that a deploy needs to find packages and to translate scripts, and
// those that it leaves out anyway.
var readByDeploy = regexp.MustCompile(`(^|/)(node_modules|package(-lock)?\.json|[jt]sconfig[^/]*\.json|yarn\.lock|` +
	`pnpm-[a-z]+\.yaml|\.git|\.wasmatrix[^/]*|wasmatrix\.ya?ml|\.dockerignore)(/|$)`)

// ignoreWhatTheImageLacks keeps the files out of deploys that the container doesn't have.
func (n *nodeProject) ignoreWhatTheImageLacks() error {
	if n.Dockerfile == "" || n.serverDir != "" {
		return nil
	}
	var needed []string
	if n.migrations != "" {
		needed = append(needed, n.migrations)
	}
	for _, p := range n.programs() {
		needed = append(needed, p.module)
	}
	own, err := n.ownIgnoreRules()
	lacking := slices.Concat(own, n.image.Removed())
	if sources := n.copiedSources(); overlaps(sources, n.server.module) {
		switch others := n.notAmong(".", slices.Concat(sources, needed)); {
		case !n.needsMoreThanItsImage():
			lacking = append(lacking, others...)
		case len(others) > 0:
			n.imageNotef("it copies none of these files, but the app gets them; list those that it must not read in %s: %s",
				ignoreFile, strings.Join(others, " "))
		}
	}
	var rules []string
	for _, rule := range lacking {
		isNeeded := slices.ContainsFunc(needed, func(name string) bool { return isBelow("/"+rule, "/"+name) })
		isBuilt := n.buildsWithNode() && dockerfile.BuildOutput.MatchString(rule) && slices.Contains(own, rule)
		if !isNeeded && !isBuilt && !readByDeploy.MatchString(rule) {
			rules = append(rules, rule)
		}
	}
	n.ignored = appendNew(rules, n.ignored...) // the exceptions for builds win
	return err
}

// needsMoreThanItsImage reports whether the app has packages that are links into the project,
// steps that its container doesn't run, or results of builds that the Dockerfile doesn't name.
func (n *nodeProject) needsMoreThanItsImage() bool {
	isLink := func(version string) bool {
		return strings.HasPrefix(version, "file:") || strings.HasPrefix(version, "link:")
	}
	return n.workspace != "" || n.patternsOf(".") != nil || len(n.steps) > n.imageSteps || n.image.HasUnnamedBuilds ||
		slices.ContainsFunc(slices.Collect(maps.Values(n.manifest.Dependencies)), isLink)
}

// ownIgnoreRules returns the lines of a file such as Dockerfile.dockerignore.
func (n *nodeProject) ownIgnoreRules() (rules []string, _ error) {
	name := n.Dockerfile + ".dockerignore"
	if !n.has(name) {
		return nil, nil
	}
	text, err := textfile.Read(n.local(name))
	for line := range strings.Lines(string(text)) {
		rule, keeps := strings.CutPrefix(strings.TrimSpace(line), "!")
		switch inProject := path.Join(n.image.Context, rule); {
		case rule == "", line[0] == '#':
		case keeps:
			rules = append(rules, "!"+inProject)
		default:
			rules = append(rules, inProject)
		}
	}
	if slices.Contains(rules, "*") || slices.Contains(rules, "**") { // the deploy must keep its own files
		rules = append(rules, "!node_modules", "!package.json", "!"+literalPattern(n.server.module))
	}
	return rules, err
}

// copiedSources returns the paths of the project that the image has. It returns none if the
// server's directory has files of unknown origin, since they may come from anywhere in the project.
func (n *nodeProject) copiedSources() (sources []string) {
	for _, m := range n.service.Mounts {
		if m.Source != "" {
			sources = append(sources, m.Source)
		}
	}
	for _, f := range n.image.Files {
		switch {
		case f.Source != "":
			sources = append(sources, f.Source)
		case f.Made != "" && isBelow(n.server.layout.home, f.Path) && !readByDeploy.MatchString(f.Path) && path.Ext(f.Path) == "":
			return nil
		}
	}
	return sources
}

// notAmong returns patterns for the highest paths in a directory that have nothing to do with some
// others, and that a deploy would send.
func (n *nodeProject) notAmong(dir string, others []string) (patterns []string) {
	rules, _ := projectfiles.ReadRules(n.local(".dockerignore"), "") // the deploy reports the error
	entries, _ := fs.ReadDir(os.DirFS(n.dir), dir)                   // findData has named what can't be read
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		isCopied := slices.ContainsFunc(others, func(other string) bool {
			matches, _ := path.Match(other, name) // an invalid pattern matches nothing
			return matches || isBelow(path.Join("/", other), "/"+name)
		})
		switch {
		case isCopied, readByDeploy.MatchString(name), projectfiles.IsEnvFile(name), !rules.Keep(name, true):
		case entry.IsDir() && (overlaps(others, name) || n.has(name+"/node_modules") && isBelow("/"+name, "/"+n.pkg)):
			patterns = append(patterns, n.notAmong(name, others)...)
		default:
			patterns = append(patterns, literalPattern(name))
		}
	}
	return patterns
}
