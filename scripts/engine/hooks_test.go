package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const twoFunctions = `static int other(void);
static int twice(int n);

static int twice(int n)
{
    if (n) {
        return 2 * n;
    }
    return 0;
}

int other(void) {
    return twice(1);
}
`

// hookInto returns what the hooks of a path make of twoFunctions.
func hookInto(t *testing.T, lines string) (string, error) {
	t.Helper()
	function := twoFunctions[strings.Index(twoFunctions, "static int twice(int n)\n"):strings.Index(twoFunctions, "\n}")]
	path := strings.ReplaceAll(lines, "SUM", checksum([]byte(function))[:6]) + "static bool is_one(int n) { return n == 1; }\n"
	hooks, err := readHooks(fstest.MapFS{"c/short/one.c": {Data: []byte(path)}}, shortPaths)
	if err != nil {
		return "", err
	}
	dir := t.TempDir()
	write(t, dir, "quickjs.c", "")
	write(t, dir, "libregexp.c", twoFunctions)
	if err := insertHooks(dir, hooks); err != nil {
		return "", err
	}
	changed, err := os.ReadFile(filepath.Join(dir, "libregexp.c"))
	return strings.Join(strings.Fields(string(changed)), " "), err
}

func TestHookGoesIntoItsFunction(t *testing.T) {
	for place, want := range map[string]string{
		``:                    "static bool is_one(int n) ; static int twice(int n) { A; B; if (n) {",
		` after "if (n) {"`:   "if (n) { A; B; return 2 * n;",
		` before "return 0;"`: "} A; B;return 0; }",
	} {
		got, err := hookInto(t, "//@ twice SUM"+place+"\n//@     A;\n//@     B;\n")
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: got %q and %v, want %q in it", place, got, err, want)
		}
	}
}

func TestHookThatDoesNotFitFailsTheBuild(t *testing.T) {
	for head, want := range map[string]string{
		`twice 000000`:             "instead of 000000: check that one.c still does the same",
		`thrice SUM`:               "the engine has no function thrice",
		`twice SUM after "return"`: `has "return" 2 times`,
		`twice SUM after "other"`:  `has "other" 0 times`,
		`twice`:                    "has lines that are no hook",
	} {
		_, err := hookInto(t, "//@ "+head+"\n//@     A;\n")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", head, err, want)
		}
	}
}
