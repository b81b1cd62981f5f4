package scaffold

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// recipe describes the Node.js server that the build of a framework creates.
type recipe struct {
	uses   string   // the package that shows the framework
	starts []string // its own commands, for which the server stands in
	module string

	buildEnv string   // precedes the build script
	project  string   // what the server sees, if not the whole project
	files    []string // it also needs these directories; they may be missing if they are no build
	ignored  []string // it needs none of these
	// isSite matches a file of configuration if the build has no server.
	config string
	isSite *regexp.Regexp
}

var recipes = []recipe{
	{
		uses: "next", starts: []string{"next"}, module: ".next/standalone/server.js",
		buildEnv: "NEXT_PRIVATE_STANDALONE=true ", project: ".next/standalone", files: []string{".next/static", "public"},
		config: "next.config", isSite: regexp.MustCompile(`(?m)^[^/\n]*output: *['"]export['"]`),
	},
	{uses: "nuxt", starts: []string{"nuxt", "nuxi"}, module: ".output/server/index.mjs", ignored: []string{"node_modules", ".nuxt"}},
	{uses: "@astrojs/node", starts: []string{"astro"}, module: "dist/server/entry.mjs"},
	{uses: svelteAdapter, starts: []string{"vite"}, module: "build/index.js"},
}

// findRecipe returns the recipe for the project's framework, or nil.
func (n *nodeProject) findRecipe() *recipe {
	at := slices.IndexFunc(recipes, func(r recipe) bool { return n.uses(r.uses) })
	if at < 0 || n.manifest.Scripts["build"] == "" && !n.has(recipes[at].module) {
		return nil
	}
	r := &recipes[at]
	if r.isSite != nil {
		text, _ := os.ReadFile(n.local(n.sourceFile(r.config))) // a project needs none
		if r.isSite.Match(text) {
			return nil
		}
	}
	return r
}

// followRecipe gives the server what its build needs.
func (n *nodeProject) followRecipe(r *recipe) {
	if len(n.Builds) > 0 {
		n.Builds[0] = r.buildEnv + n.Builds[0]
	}
	if n.serverDir = r.project; r.project != "" {
		n.notef("the server sees only %s, into which the build copies the files that it needs", r.project)
	}
	for _, dir := range r.files {
		if strings.HasPrefix(dir, ".") || n.has(dir) {
			n.serverFiles = append(n.serverFiles, dir+":"+path.Join(projectDir, dir))
		}
	}
	if len(n.steps) == 0 { // steps need the packages
		for _, rule := range r.ignored {
			n.ignore(rule)
		}
	}
}

// keepBuilds deploys the builds that the server's arguments name, such as that of React Router.
// .dockerignore lists them because a Dockerfile creates them.
func (n *nodeProject) keepBuilds() {
	for _, arg := range n.args {
		top, _, _ := strings.Cut(path.Clean(arg), "/")
		if (top == "build" || top == "dist") && n.has(".dockerignore") {
			n.ignore("!" + top)
		}
	}
}
