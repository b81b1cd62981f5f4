//go:build all

package jsbuild_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/internal/knownfailures"
)

const passwords = "testdata/passwords"

// Each checkout is a directory of the project. It gets our version because it has the signature of
// its package, and no add-on is built.
//
//test:large
func TestLargeTestsOfPackagesForPasswords(t *testing.T) {
	checkouts := os.Getenv("PACKAGE_CHECKOUTS")
	if checkouts == "" {
		t.Skip("set PACKAGE_CHECKOUTS to a directory with clones of node.bcrypt.js and node-argon2")
	}
	for checkout, suite := range map[string]struct {
		patterns []string
		least    int
	}{
		"node.bcrypt.js": {[]string{"package.json", "bcrypt.js", "test/*.js"}, 75},
		"node-argon2":    {[]string{"package.json", "argon2.cjs", "test.cjs"}, 34},
	} {
		t.Run(checkout, func(t *testing.T) {
			t.Parallel()
			all := files{"a.js": readFile(t, passwords, "suite.js")}
			for _, pattern := range suite.patterns {
				dir := filepath.Join(checkouts, checkout)
				names, err := filepath.Glob(filepath.Join(dir, pattern))
				must(t, err)
				for _, name := range names {
					all[filepath.Join("package", strings.TrimPrefix(name, dir))] = readFile(t, name)
				}
			}
			outcomes := outcomesIn(t, projectOutput(t, asProject(t, "a.js", all), all))
			checkOutcomes(t, passwords, outcomes, func(string) string { return "passes" })
			if len(outcomes) < suite.least {
				t.Errorf("%d tests have run, want at least %d", len(outcomes), suite.least)
			}
		})
	}
}

//test:large
func TestLargePackagesForPasswordsAnswerAsInNode(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs the real packages, which need Node.js 22; set WASMATRIX_TEST_LARGE=1")
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(passwords)))
	install := exec.CommandContext(t.Context(), "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir, install.Stderr = dir, t.Output()
	must(t, install.Run())
	node := exec.CommandContext(t.Context(), "node", "compare.js")
	node.Dir, node.Stderr = dir, t.Output()
	output, err := node.Output()
	must(t, err)
	want := outcomesIn(t, string(output))

	all := files{"a.js": readFile(t, passwords, "compare.js")}
	for _, name := range []string{"bcrypt", "bcryptjs", "argon2", "@node-rs/argon2"} {
		m, err := jsbuild.ReadManifest(filepath.Join(dir, "node_modules", name))
		must(t, err)
		all["node_modules/"+name+"/package.json"] = `{"version": "` + m.Version + `"}`
		all["node_modules/"+name+"/index.js"] = "throw new Error('the real package')"
	}
	got := outcomesIn(t, projectOutput(t, asProject(t, "a.js", all), all))
	checkOutcomes(t, passwords, got, func(call string) string { return want[call] })
	if len(got) != len(want) {
		t.Errorf("%d calls were made, and %d in Node.js", len(got), len(want))
	}
}

// outcomesIn returns the lines of a script that has run to its end, by the text before their tab.
func outcomesIn(t *testing.T, output string) map[string]string {
	t.Helper()
	lines, ended := strings.CutSuffix(output, "end\treached\n")
	if !ended {
		t.Fatalf("the script has ended early:\n%s", output[max(0, len(output)-2000):])
	}
	outcomes := map[string]string{}
	for line := range strings.Lines(lines) {
		name, outcome, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		for outcomes[name] != "" { // some tests have the same name
			name += " again"
		}
		outcomes[name] = outcome
	}
	return outcomes
}

func checkOutcomes(t *testing.T, dir string, got map[string]string, want func(name string) string) {
	t.Helper()
	known, err := knownfailures.Read(filepath.Join(dir, "failures.txt"))
	must(t, err)
	counts := map[knownfailures.Kind]int{}
	for name, outcome := range got {
		if err := known.Check(name, outcome != want(name)); err != nil {
			t.Errorf("%v: got %s, want %s", err, outcome, want(name))
		}
		if entry, listed := known.Find(name); listed {
			counts[entry.Kind]++
		}
	}
	t.Logf("of %d, these differ: %v", len(got), counts)
}
