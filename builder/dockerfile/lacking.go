package dockerfile

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// An entry of a tree stands for a whole directory of the project. Its field lacks says which files
// of that directory the image doesn't have after all.

// lack notes that the entries which contain a path don't have what is there.
func (t *tree) lack(name string) {
	for n, f := range t.Files {
		if rest, ok := Below(f.Path, name); ok && f.Source != "" && rest != "." {
			t.Files[n].lacks += path.Join(f.Source, rest) + "\n"
		}
	}
}

// exclude applies the patterns of `COPY --exclude` to the entries that a tree has gained.
func (t *tree) exclude(before []File, patterns []string, vars variables) {
	for n, f := range t.Files {
		for _, pattern := range patterns {
			if f.IsDir && f.Source != "" && !slices.Contains(before, f) {
				t.Files[n].lacks += path.Join(f.Source, vars.substitute(pattern)) + "\n"
			}
		}
	}
}

// rebuild notes a build. It may create the removed directories again.
func (t *tree) rebuild() {
	t.HasUnnamedBuilds = true
	for n, f := range t.Files {
		t.Files[n].lacks = ""
		for line := range strings.Lines(f.lacks) {
			info, err := fs.Stat(t.project, strings.TrimSuffix(line, "\n"))
			if err == nil && !info.IsDir() || strings.ContainsAny(line, "*?[") {
				t.Files[n].lacks += line
			}
		}
	}
}

// Removed returns patterns for the files of the project that `COPY --exclude` or `rm` has kept out
// of a copied directory. Another copy may have them.
func (t *tree) Removed() (patterns []string) {
	for _, f := range t.Files {
		for line := range strings.Lines(f.lacks) {
			pattern := strings.TrimSuffix(line, "\n")
			_, isOwn := Below(path.Join("/", f.Source), "/"+pattern)
			isCopied := slices.ContainsFunc(t.Files, func(other File) bool {
				_, has := Below(path.Join("/", other.Source), "/"+pattern)
				return other.Source != "" && has && !strings.Contains("\n"+other.lacks, "\n"+line)
			})
			if isOwn && !isCopied && !slices.Contains(patterns, pattern) {
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}
