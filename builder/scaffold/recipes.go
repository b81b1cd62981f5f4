package scaffold

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const svelteAdapter = "@sveltejs/adapter-node"

// recipe describes the Node.js server that the build of a framework creates. Its paths are relative
// to the package.
type recipe struct {
	uses   string   // the package that shows the framework
	starts []string // its own commands, for which the server stands in
	module string

	project string   // what the server sees, if not the whole project
	files   []string // it also needs these directories; they may be missing if they are no build
	ignored []string // it needs none of these
	// config is the file of configuration. isSite matches it if the build has no server.
	config string
	isSite *regexp.Regexp
	advice []advice
}

// advice is a note for projects whose configuration lacks a setting.
type advice struct{ unless, note string }

var recipes = []recipe{
	{
		uses: "next", starts: []string{"next"}, module: ".next/standalone/server.js",
		project: ".next/standalone", files: []string{".next/static", "public"},
		config: "next.config", isSite: regexp.MustCompile(`(?m)^[^/\n]*output: *['"]export['"]`),
	},
	{uses: "nuxt", starts: []string{"nuxt", "nuxi"}, module: ".output/server/index.mjs", ignored: []string{"node_modules", ".nuxt"}},
	{
		uses: "@astrojs/node", starts: []string{"astro"}, module: "dist/server/entry.mjs", config: "astro.config",
		advice: []advice{
			{"allowedDomains", "on a domain, Astro refuses forms with status 403, unless its configuration has " +
				"`security: { allowedDomains: [{ hostname: 'DOMAIN' }] }`"},
		},
	},
	{uses: svelteAdapter, starts: []string{"vite"}, module: "build/index.js"},
}

// findRecipe returns the recipe for the project's framework, or nil.
func (n *nodeProject) findRecipe() *recipe {
	at := slices.IndexFunc(recipes, func(r recipe) bool { return n.uses(r.uses) })
	if at < 0 || !n.buildsWithNode() && !n.has(path.Join(n.pkg, recipes[at].module)) {
		return nil
	}
	r := &recipes[at]
	if r.isSite != nil && r.isSite.MatchString(n.configOf(r)) {
		return nil
	}
	return r
}

func (n *nodeProject) configOf(r *recipe) string {
	text, _ := os.ReadFile(n.local(n.sourceFile(path.Join(n.pkg, r.config)))) // a project needs none
	return string(text)
}

// moduleOf returns the server that a framework builds. A project of its own repeats the path of the
// package.
func (n *nodeProject) moduleOf(r *recipe) string {
	if r.project == "" {
		return path.Join(n.pkg, r.module)
	}
	return path.Join(n.pkg, r.project, n.pkg, path.Base(r.module))
}

// runs reports whether the server is the one that a framework builds.
func (n *nodeProject) runs(r *recipe) bool {
	return r != nil && (n.server.module == n.moduleOf(r) ||
		r.project != "" && isBelow(path.Join(n.pkg, r.project), n.server.module) && path.Base(n.server.module) == path.Base(r.module))
}

// followRecipe gives the server what its build needs.
func (n *nodeProject) followRecipe(r *recipe) {
	for _, a := range r.advice {
		if !strings.Contains(n.configOf(r), a.unless) {
			n.notef("%s", a.note)
		}
	}
	if len(n.steps) == 0 { // steps need the packages
		for _, rule := range r.ignored {
			n.ignore(path.Join(n.pkg, rule))
		}
	}
	if r.project != "" {
		n.followStandalone(r)
	}
}

// followStandalone deploys only the standalone build of Next.js.
func (n *nodeProject) followStandalone(r *recipe) {
	n.serverDir = path.Join(n.pkg, r.project)
	n.notef("the server sees only %s, into which the build copies the files that it needs", n.serverDir)
	build, _, _ := strings.Cut(r.project, "/")
	if build = path.Join(n.pkg, build); len(n.steps) > 0 && // steps get the whole project
		!slices.ContainsFunc(n.steps, func(step program) bool { return isBelow(build, step.module) }) {
		n.ignore(build)
	}
	nested := strings.TrimPrefix(path.Dir(n.server.module), n.serverDir)
	if l := &n.server.layout; isBelow(path.Join(projectDir, n.serverDir), l.guestHome) { // the image has only that build
		l.guestHome, l.shipped = projectDir+strings.TrimPrefix(l.guestHome, path.Join(projectDir, n.serverDir)), n.serverDir
	}
	for _, dir := range r.files {
		if source := path.Join(n.pkg, dir); strings.HasPrefix(dir, ".") || n.has(source) {
			n.serverFiles = append(n.serverFiles, source+":"+path.Join(projectDir, nested, dir))
		}
	}
	if !n.buildsWithNode() {
		return
	}
	// Next.js would take the highest directory with a lock file for its root, and nest the server.
	root := "pwd -P"
	if top := path.Join(n.workspace, n.pkg, strings.Repeat("../", strings.Count(nested, "/"))); top != "." {
		root = "cd " + shellLine([]string{top}) + " && " + root
	}
	n.builds = slices.Insert(n.builds, 0,
		buildLine{dir: ".", text: `export NEXT_PRIVATE_STANDALONE=true NEXT_PRIVATE_OUTPUT_TRACE_ROOT="$(` + root + `)"`})
}
