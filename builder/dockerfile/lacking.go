package dockerfile

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// gaps lists the files of a copied directory that the image doesn't have. Each field has one
// pattern per line instead of a slice, so that a [File] stays comparable.
type gaps struct {
	removed  string // by rm
	excluded string // by `COPY --exclude`
}

func (g gaps) lines() []string { return slices.Collect(strings.Lines(g.excluded + g.removed)) }

// lack notes that a path was removed from the copied directories that contain it.
func (t *tree) lack(name string) {
	for n, f := range t.Files {
		if rest, ok := Below(f.Path, name); ok && f.Source != "" && rest != "." {
			t.Files[n].gaps.removed += path.Join(f.Source, rest) + "\n"
		}
	}
}

// exclude applies the patterns of `COPY --exclude` to the entries that a tree has gained.
func (t *tree) exclude(before []File, patterns []string, vars variables) {
	for n, f := range t.Files {
		for _, pattern := range patterns {
			if f.IsDir && f.Source != "" && !slices.Contains(before, f) {
				t.Files[n].gaps.excluded += path.Join(f.Source, vars.substitute(pattern)) + "\n"
			}
		}
	}
}

// rebuild notes a build. It may create removed directories again, and its usual outputs.
func (t *tree) rebuild() {
	t.HasUnnamedBuilds = true
	t.forgetTexts(func(name string) bool { return !t.isOutside(name) })
	for n, f := range t.Files {
		var kept gaps
		for line := range strings.Lines(f.gaps.removed) {
			info, err := fs.Stat(t.project, strings.TrimSuffix(line, "\n"))
			if err == nil && !info.IsDir() {
				kept.removed += line
			}
		}
		for line := range strings.Lines(f.gaps.excluded) {
			if !BuildOutput.MatchString(strings.TrimSuffix(line, "\n")) {
				kept.excluded += line
			}
		}
		t.Files[n].gaps = kept
	}
}

// Removed returns patterns for the files of the project that `COPY --exclude` or `rm` has kept out
// of a copied directory. Another copy may have them.
func (t *tree) Removed() (patterns []string) {
	for _, f := range t.Files {
		for _, line := range f.gaps.lines() {
			pattern := strings.TrimSuffix(line, "\n")
			_, isOwn := Below(path.Join("/", f.Source), "/"+pattern)
			isCopied := slices.ContainsFunc(t.Files, func(other File) bool {
				_, has := Below(path.Join("/", other.Source), "/"+pattern)
				return other.Source != "" && has && !slices.Contains(other.gaps.lines(), line)
			})
			if isOwn && !isCopied && !slices.Contains(patterns, pattern) {
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}
