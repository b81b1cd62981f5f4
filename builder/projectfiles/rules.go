package projectfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// Rules are the lines of a file in the format of .dockerignore.
type Rules []rule

type rule struct {
	pattern string
	keeps   bool
	matcher *patternmatcher.PatternMatcher
	literal string // each matching path contains it, which is much faster to check
}

// starsInName matches the ** of **/**.pem. For Docker, it stands only for directories there, so
// key.pem would be sent against the author's intent.
var starsInName = regexp.MustCompile(`\*\*([^/*])`)

var firstLiteral = regexp.MustCompile(`^[*?/]*([\w.-]*)`)

// anyName stands for each file of a directory. Only wildcards match it.
const anyName = "/\x00"

// DockerEmpties reports whether a project's .dockerignore leaves out the content of a directory.
func DockerEmpties(project, dir string) bool {
	rules, _ := ReadRules(filepath.Join(project, ".dockerignore"), "") // the deploy reports the error
	return rules.empty(dir)
}

// ReadRules returns no rules if the file doesn't exist. Its patterns are relative to a directory of
// the project.
func ReadRules(file, dir string) (all Rules, _ error) {
	text, err := textfile.Read(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for n, line := range strings.Split(string(text), "\n") {
		pattern, keeps := strings.CutPrefix(strings.TrimSpace(line), "!")
		if pattern == "" || line[0] == '#' {
			continue
		}
		if pattern = strings.TrimPrefix(path.Join(dir, strings.TrimSpace(pattern)), "/"); !keeps {
			pattern = starsInName.ReplaceAllString(pattern, "**/*$1")
		}
		matcher, err := patternmatcher.New([]string{pattern})
		if err == nil { // the first match compiles the pattern, so later ones can run concurrently
			_, err = matcher.MatchesOrParentMatches("a")
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: the pattern is invalid; [ and ] enclose characters, such as [a-z]", file, n+1)
		}
		all = append(all, rule{pattern, keeps, matcher, firstLiteral.FindStringSubmatch(pattern)[1]})
	}
	return all, nil
}

// Keep reports whether the last rule that matches a path keeps it.
func (all Rules) Keep(name string, byDefault bool) bool {
	for _, r := range slices.Backward(all) {
		if r.matches(name) {
			return r.keeps
		}
	}
	return byDefault
}

// KeepContent reports whether the rules keep the files of a directory that no rule names.
func (all Rules) KeepContent(dir string) bool { return all.Keep(dir+anyName, true) }

// HaveExceptions reports whether a rule may keep a file in a directory that is left out.
func (all Rules) HaveExceptions() bool {
	return slices.ContainsFunc(all, func(r rule) bool { return r.keeps })
}

// ForBuild returns the directory that a Dockerfile would create with a module, or "", and the rules
// that still apply there. It is the highest one of which Docker gets no sources.
func (all Rules) ForBuild(module string) (dir string, rest Rules) {
	if all.Keep(module, true) {
		return "", nil
	}
	names := strings.Split(module, "/")
	for _, name := range names[:len(names)-1] {
		dir = path.Join(dir, name)
		anyFile := dir + anyName
		if all.empty(dir) {
			return dir, slices.DeleteFunc(slices.Clone(all), func(r rule) bool { return r.matches(anyFile) })
		}
	}
	return "", nil
}

// empty reports whether the rules keep no sources in a directory.
func (all Rules) empty(dir string) bool {
	return !all.KeepContent(dir) && !slices.ContainsFunc(all, func(r rule) bool { return r.keepsSourcesIn(dir) })
}

func (r rule) matches(name string) bool {
	if !strings.Contains(name, r.literal) {
		return false
	}
	matches, _ := r.matcher.MatchesOrParentMatches(name) // ReadRules has checked the pattern
	return matches
}

// keepsSourcesIn reports whether a rule picks files of a directory, other than such as .gitkeep.
func (r rule) keepsSourcesIn(dir string) bool {
	names, depth := strings.Split(r.pattern, "/"), strings.Count(dir, "/")+1
	if !r.keeps || len(names) <= depth || names[depth-1] == "**" || strings.HasPrefix(names[depth], ".") {
		return false
	}
	matches, _ := path.Match(path.Join(names[:depth]...), dir) // ReadRules has checked the pattern
	return matches
}
