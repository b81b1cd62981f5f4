package stories

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// project is a directory in which a script types commands for a node.
type project struct {
	t    *testing.T
	node *rig.Node
	dir  string
}

func newProject(t *testing.T) project {
	t.Helper()
	t.Parallel()
	return project{t, product.Form(t, 1).Any(), t.TempDir()}
}

// has writes files, which are given as names and contents in turn.
func (p project) has(files ...string) {
	p.t.Helper()
	for n := 0; n < len(files); n += 2 {
		must(p.t, os.MkdirAll(filepath.Join(p.dir, filepath.Dir(files[n])), 0o700))
		write(p.t, p.dir, files[n], files[n+1])
	}
}

func (p project) command(typed string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), "sh", "-c", typed)
	cmd.Dir = p.dir
	cmd.Env = append(p.node.Command(p.t.Context(), "version").Environ(), "WASMATRIX_ADDR="+p.node.Addr(),
		"PATH="+filepath.Dir(product.Client)+":"+os.Getenv("PATH"))
	return cmd
}

// types runs a line of a shell, and returns the part of its output that a pattern matches. In the
// pattern, … stands for any text.
func (p project) types(typed string, code int, pattern string) string {
	p.t.Helper()
	cmd := p.command(typed)
	out, err := cmd.CombinedOutput()
	want := regexp.MustCompile(strings.ReplaceAll(pattern, " … ", "(?s:.*)"))
	if cmd.ProcessState.ExitCode() != code || !want.Match(out) {
		p.t.Fatalf("%s: %v; want code %d and %q in:\n%s", typed, err, code, pattern, out)
	}
	return string(want.Find(out))
}

// hasPage writes an app with only a page and the directory sql for migrations.
func (p project) hasPage() {
	p.has("public/index.html", "hello",
		"wasmatrix.yaml", "app: shop\nmigrations: sql\ncomponents: {page: {static: public, http: /}}")
}
