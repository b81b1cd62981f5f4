//go:build all && linux

package pages

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// aToken replaces the placeholder TOKEN with the last one in the output of a command.
var aToken = regexp.MustCompile(`wmx(join|user)-\S+`)

func TestDocumentedCommandsWork(t *testing.T) {
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	product, err := rig.BuildClient(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, pages := range tours {
		t.Run(pages[0], func(t *testing.T) {
			hosts := newLAN(t, checkout(t, root), filepath.Dir(product.Client), "host-5", "host-6", "host-7")
			r := reader{hosts: hosts, at: "host-5"}
			code, found := product.KeptCode(t, "tour of "+pages[0],
				filepath.Join(root, "examples"), filepath.Join(root, "builder", "scaffold", "_templates"))
			for n, page := range pages {
				// The time until the first app answers includes its compilation.
				if found && n == slices.Index(pages, firstAppPage)+1 {
					hosts.installCode(t, code)
				}
				r.follow(t, filepath.Join(root, page), page)
			}
			if !found && !t.Failed() {
				hosts.storeCode(t, code)
			}
		})
	}
}

// reader is a user who follows pages from top to bottom.
type reader struct {
	hosts lan
	at    string // the host of the last command
	token string // the last one that a command printed
}

func (r *reader) follow(t *testing.T, path, page string) {
	t.Helper()
	steps, err := read(path)
	if err != nil || len(steps) == 0 {
		t.Fatalf("%s: %d steps, %v", page, len(steps), err)
	}
	app := firstApp{client: r.hosts["host-5"], began: time.Now()}
	for _, s := range steps {
		r.at = cmp.Or(s.host, r.at)
		sh := r.hosts[r.at]
		if sh == nil {
			t.Fatalf("%s:%d: unknown host %s", page, s.line, r.at)
		}
		if why := runsElsewhere(page, s); why != "" {
			t.Logf("%s$ %s\nnot here: %s", r.at, s.command, why)
			continue
		}
		t.Logf("%s$ %s", r.at, s.command)
		s.command = strings.Replace(s.command, " TOKEN", " "+r.token, 1)
		output, err := sh.follow(t, s)
		if err != nil {
			t.Fatalf("%s:%d: %s: %v\n%s", page, s.line, s.command, err, output)
		}
		t.Log(output)
		r.token = cmp.Or(aToken.FindString(output), r.token)
		if page == firstAppPage {
			app.followed(t, s)
		}
	}
	if output, err := r.hosts[r.at].run(`cd "$checkout"`); err != nil {
		t.Fatalf("return to the checkout: %v\n%s", err, output)
	}
}

func runsElsewhere(page string, s step) (why string) {
	for _, one := range elsewhere {
		if regexp.MustCompile(one.commands).MatchString(page + ", " + s.section + ": " + s.command) {
			return one.why
		}
	}
	return ""
}

// Commands belong in console blocks, and every page with such blocks in a tour.
func TestAllCommandsAreTested(t *testing.T) {
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	touring := slices.Concat(tours...)
	for _, page := range slices.Concat(Guide, downloading) {
		touring = append(touring, "docs/guide/"+page)
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "examples/*.md"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s: %d pages, %v", pattern, len(paths), err)
		}
		for _, path := range paths {
			page, err := filepath.Rel(root, path)
			if err != nil {
				t.Fatal(err)
			}
			steps, err := read(path)
			if err != nil {
				t.Errorf("%s: %v", page, err)
			}
			if listed := slices.Contains(touring, filepath.ToSlash(page)); listed != (len(steps) > 0) {
				t.Errorf("%s has %d commands, but in a tour: %t", page, len(steps), listed)
			}
		}
	}
}

func TestWrongPagesAreDetected(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	text := "```console\nhost-5$ cat <<'END'\n$ one\ntwo\nEND\n$ one\ntwo…\n$ echo \\\n  three\n```\n"
	if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	steps, err := read(page)
	if err != nil || len(steps) != 3 || steps[0].host != "host-5" || steps[1].host != "" ||
		steps[2].command != "echo \\\n  three" {
		t.Fatalf("%+v, %v", steps, err)
	}
	if want := "cat <<'END'\n$ one\ntwo\nEND"; steps[0].command != want {
		t.Errorf("the first command is %q, want %q", steps[0].command, want)
	}
	for output, want := range map[string]string{"$ one\ntwo\n": "", "zero\n$ one, then two or three\n": "",
		"two $ one": "two…", "": "$ one"} {
		if got := (&step{output: []string{"$ one", "two…"}}).missing(output); got != want {
			t.Errorf("in %q, missing returns %q, want %q", output, got, want)
		}
	}
}

// checkout returns a copy of the repository in which commands may create files.
func checkout(t *testing.T, root string) string {
	t.Helper()
	tracked, err := exec.Command("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Skipf("needs a git checkout: %v", err)
	}
	dir := t.TempDir()
	for file := range strings.SplitSeq(strings.TrimSuffix(string(tracked), "\x00"), "\x00") {
		raw, err := os.ReadFile(filepath.Join(root, file))
		if os.IsNotExist(err) {
			continue // deleted but not committed
		}
		to := filepath.Join(dir, file)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(to), 0o755)
		}
		if err == nil {
			err = os.WriteFile(to, raw, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
