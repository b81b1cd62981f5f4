package projectfiles

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	envName     = regexp.MustCompile(`^#?\.env[^a-z]|\.env([~#]|\.(bak|backup|old|orig|save|swp|local))?$`)
	exampleName = regexp.MustCompile(`(?i)(^|[._-])(example|sample|template|dist|schema)($|[._-])`)
	// templateName matches the examples that are surely meant for a repository.
	templateName = regexp.MustCompile(`^(\.env(\.\w+)?[._-](example|sample|template|schema|defaults)|` +
		`\.?(example|sample|template)\.env)$`)
)

// IsEnvFile reports whether a path has a name like .env, and is no template. No project is
// deployed with such a file.
func IsEnvFile(name string) bool {
	base := strings.ToLower(path.Base(name))
	return strings.Contains(base, ".env") && envName.MatchString(base) && !templateName.MatchString(base)
}

// HasVariables reports whether a path names an env file, other than an example.
func HasVariables(name string) bool {
	return IsEnvFile(name) && !exampleName.MatchString(path.Base(name))
}

// IsEnvDefaults reports whether a file has a name like .env.defaults.
func IsEnvDefaults(base string) bool {
	return strings.HasSuffix(base, "defaults") && templateName.MatchString(base)
}

// EnvFiles returns the relative paths of a project's env files, except for examples and those of
// packages. A directory that can't be read counts as empty; packing reports it.
func EnvFiles(dir string) (names []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, _ error) error { // it returns no error
		switch {
		case entry == nil:
		case entry.IsDir() && slices.Contains([]string{"node_modules", ".git", ".wasmatrix"}, entry.Name()):
			return fs.SkipDir
		case !entry.IsDir() && HasVariables(name):
			names = append(names, name)
		}
		return nil
	})
	return names
}
