package scaffold

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/dockerfile"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
)

// envFileByMode matches code that names the file for production, or computes its name.
var envFileByMode = regexp.MustCompile("['\"`/]\\.env(\\.production['\"`]|\\.?\\$\\{|\\.['\"] *\\+)")

// loadsEnv matches the packages and the code that load env files.
var loadsEnv = regexp.MustCompile(`dotenv|loadEnvFile|[/'"\x60]\.env\b|"(next|@next/env|@nestjs/config|@fastify/env|env-schema|` +
	`@adonisjs/core|@strapi/strapi|@prisma/client)"`)

// takeVariablesAndData finds the files that must not be deployed with the project.
func (n *nodeProject) takeVariablesAndData() error {
	if n.EnvFiles = n.server.envFiles; len(n.EnvFiles) == 0 {
		n.EnvFiles = n.usualEnvFiles()
		if n.service.File != "" && !n.loadsEnvFile() {
			n.EnvFiles = nil
		}
	}
	n.dropUnshippedEnvFiles()
	for _, name := range n.service.Private {
		n.ignoreEnvFile(name)
	}
	if err := n.takeDotEnv(); err != nil {
		return err
	}
	n.addMountPoints()
	_, err := n.findData() // what may be data or source is deployed, and the app can change it
	return err
}

// noteFixedPaths names code that expects the project at its path in the image.
func (n *nodeProject) noteFixedPaths() {
	l := n.server.layout
	if l.home == l.guestHome || l.home == "/" || n.Dockerfile == "" {
		return
	}
	if n.codeMatches(regexp.MustCompile("['\"`]" + regexp.QuoteMeta(strings.ToValidUTF8(l.home, "?")) + "/")) {
		n.imageNotef("the code names paths in %s, but a guest has those files in %s", l.home, l.guestHome)
	}
}

// addMountPoints finds the project's directories that the image creates empty, or declares as
// volumes, and whose content .dockerignore leaves out. Users of the image mount their data there.
func (n *nodeProject) addMountPoints() {
	for _, dir := range n.mkdir {
		name, ok := dockerfile.Below(projectDir, dir)
		top, _, _ := strings.Cut(name, "/")
		if ok && n.Dockerfile != "" && top != "." && !withoutData.MatchString(top) && !isBelow(name, n.server.module) &&
			!dockerfile.BuildOutput.MatchString(name) && projectfiles.DockerEmpties(n.dir, name) &&
			!n.holds(name, scriptName.MatchString) {
			n.mounted = appendNew(n.mounted, name)
		}
	}
}

// ships reports whether a directory of the project is deployed with some content.
func (p *project) ships(dir string) bool {
	isContent := func(name string) bool { return path.Base(name)[0] != '.' }
	return isBelow("/"+dir, "/"+p.server.module) || p.holds(dir, isContent) && !projectfiles.DockerEmpties(p.dir, dir)
}

// usualEnvFiles returns the files that the server loads if no command names any. Later ones win.
func (n *nodeProject) usualEnvFiles() []string {
	switch {
	case n.uses("next") || n.uses("@next/env"):
		return only([]string{".env", ".env.production", ".env.local", ".env.production.local"}, n.has)
	case n.uses("dotenv-flow"):
		return only([]string{".env", ".env.local", ".env.production", ".env.production.local"}, n.has)
	case !n.has(".env") || n.has(".env.production") && (n.uses("vite") || n.codeMatches(envFileByMode)):
		return only([]string{".env", ".env.production"}, n.has)
	}
	return []string{".env"} // dotenv reads no other file
}

// loadsEnvFile reports whether the server may read an env file by itself.
func (n *nodeProject) loadsEnvFile() bool {
	return loadsEnv.MatchString(n.dependencies()+n.server.env["NODE_OPTIONS"]) || n.codeMatches(loadsEnv)
}

// codeMatches reports whether a script of the project itself has a match.
func (n *nodeProject) codeMatches(pattern *regexp.Regexp) (found bool) {
	_ = fs.WalkDir(os.DirFS(n.dir), ".", func(name string, entry fs.DirEntry, err error) error { // findData reports errors
		if err != nil || entry.IsDir() && withoutData.MatchString(path.Base(name)) {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() && codeName.MatchString(name) {
			text, _ := fs.ReadFile(os.DirFS(n.dir), name) // the deploy reports that
			found = pattern.Match(text)
		}
		if found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

func (n *nodeProject) ignoreEnvFile(name string) {
	if filepath.IsLocal(name) && !projectfiles.IsEnvFile(name) {
		n.ignore(literalPattern(name))
	}
}
