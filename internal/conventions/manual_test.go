package conventions

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The manual has grown each time that we tried to shorten it. Rare cases belong in the reference.
func TestGuideFitsIntoAnEvening(t *testing.T) {
	pages, total := glob(t, "docs/guide/*.md"), 0
	for _, page := range pages {
		words := len(strings.Fields(read(t, page)))
		if words > 1200 {
			t.Errorf("%s has %d words; the limit is 1,200", page, words)
		}
		total += words
	}
	if len(pages) == 0 || len(pages) > 26 || total > 22_000 {
		t.Errorf("the guide has %d pages and %d words; the limits are 26 and 22,000", len(pages), total)
	}
}

func TestContentsListEachPage(t *testing.T) {
	contents := read(t, "docs/README.md")
	for _, page := range glob(t, "docs/*/*.md") {
		if !strings.Contains(contents, "]("+strings.TrimPrefix(page, "docs/")+") |") {
			t.Errorf("docs/README.md doesn't list %s", page)
		}
	}
}

// Error messages, shipped files and comments name pages by their path.
func TestNamedPagesExist(t *testing.T) {
	name := regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	names := 0
	for _, file := range sourceFiles(t) {
		for _, m := range name.FindAllStringSubmatch(read(t, file), -1) {
			names++
			page, err := os.ReadFile(filepath.Join(root(t), m[1]))
			if err != nil || m[2] != "" && !slices.Contains(anchorsOf(string(page)), m[2]) {
				t.Errorf("%s names %s, which doesn't exist", file, m[0])
			}
		}
	}
	if names < 100 {
		t.Errorf("only %d names of pages found: does this test still recognize them?", names)
	}
}

// documents returns the files in Markdown whose links must work.
func documents(t *testing.T) (files []string) {
	t.Helper()
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/*/*.md", "docs/*/*/*.md", "examples/*.md", "examples/*/*.md",
		"*/DESIGN.md", "*/*/DESIGN.md", "*/*/*/DESIGN.md",
	} {
		files = append(files, glob(t, pattern)...)
	}
	return files
}

// sourceFiles returns the code and the shipped settings, without tests.
func sourceFiles(t *testing.T) (files []string) {
	t.Helper()
	source := regexp.MustCompile(`\.(go|proto|ts|js|rs|py|c|h|sh|ya?ml|json|hcl|service)$|^Makefile$`)
	other := regexp.MustCompile(`^(\.git|\.lint.*|bin|dist|node_modules|target|testdata|tools-js|tools-py)$`)
	err := fs.WalkDir(os.DirFS(root(t)), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && other.MatchString(d.Name()):
			return fs.SkipDir
		case !d.IsDir() && source.MatchString(path) && !strings.HasSuffix(path, "_test.go"):
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
