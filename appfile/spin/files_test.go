package spin

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestGuestsGetTheFilesThatTheManifestSelects(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "app")
	for _, name := range []string{"../out/x", "a.txt", "{b}.md", "keys.env", "www/index.html", "www/c.md", "www/img/d.png"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{"app/www/loop": ".", "app/www/broken": "none", "out/y": "../app/a.txt"} {
		if err := os.Symlink(target, filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ files, exclude, want string }{
		{"'a.txt'", "", "/a.txt"},
		{"'./*'", "", "/a.txt /{b}.md"},
		{"'www/*'", "", "/www/c.md /www/index.html"},
		{"'www/**/*'", "'www/img/**/*'", "/www/c.md /www/index.html"},
		{"'**/*.md'", "", "/www/c.md /{b}.md"},
		{"'*/*/?.p[m-o][!x]'", "", "/www/img/d.png"},
		{"'{b}.*', 'none/*'", "", "/{b}.md"},
		{"'www'", "'*.md'", "/www/img/d.png /www/index.html"},
		{"{ source = 'www/', destination = '/' }", "'www/*.html'", "/c.md /img/d.png"},
		{"{ source = '', destination = 'all' }", "'www/**'", "/all/a.txt /all/{b}.md"},
		{"{ source = 'a.txt', destination = '/etc/b' }", "", "/etc/b"},
		{"{ source = '../out', destination = '/' }", "", "/x /y"},
		{"'none'", "", `error: spin.toml:9:10: files "none": stat`},
		{"{ source = 'a.txt', destination = '/' }", "", "error: must end with its name"},
		{"{ source = 'www/*', destination = '/' }", "", "error: not a pattern"},
	} {
		result := mustTranslate(t, start+"files = ["+c.files+"]\nexclude_files = ["+c.exclude+"]", nil)
		found, err := result.Origins["web"].Files.List(dir, []string{filepath.Join(dir, "keys.env")})
		got := strings.Join(slices.Sorted(maps.Keys(found)), " ")
		if !matches(got, err, c.want) {
			t.Errorf("%s without %s: %q, %v; want %q", c.files, c.exclude, got, err, c.want)
		}
		for _, path := range found {
			if _, err := os.Stat(path); err != nil {
				t.Error(err)
			}
		}
	}
}
