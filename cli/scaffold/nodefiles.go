package scaffold

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/upload"
)

// envFileByMode matches code that names the file for production, or computes its name.
var envFileByMode = regexp.MustCompile("['\"`/]\\.env(\\.production['\"`]|\\.?\\$\\{|\\.['\"] *\\+)")

// takeVariablesAndData finds the files that must not be deployed with the project.
func (n *nodeProject) takeVariablesAndData() error {
	if len(n.EnvFiles) == 0 {
		n.EnvFiles = n.usualEnvFiles()
	}
	if err := n.takeDotEnv(); err != nil {
		return err
	}
	unsure, err := n.findData(n.mountPoints())
	for _, name := range unsure {
		n.noteReadOnly(name)
	}
	for _, arg := range n.args { // such as the directory of a wiki
		name := path.Clean(arg[strings.LastIndex(arg, "=")+1:])
		if name != "." && !slices.Contains(n.Data, name) && n.holds(name, func(file string) bool { return file != name }) {
			n.noteReadOnly("a file in " + name)
		}
	}
	return err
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
	if filepath.IsLocal(name) && !upload.IsEnvFile(name) {
		n.ignore(literalPattern(name))
	}
}

func (n *nodeProject) noteReadOnly(what string) {
	n.notef("deployed files are read-only: if the app changes %s, list it in %s, and copy it with `wasmatrix volume put`",
		what, ignoreFile)
}
