package main

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// enterShop makes a repository with a copy of testdata/shop the current directory.
func enterShop(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/shop")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("GOFLAGS", "-trimpath -tags=shop")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	shell(t, "go mod init shop && git init && git add . && git -c user.name=test -c user.email=test@example.com commit -m shop")
}

func shell(t *testing.T, line string) {
	t.Helper()
	if _, err := output("sh", "-c", line); err != nil {
		t.Fatal(err)
	}
}

func TestSurvivorsAreListed(t *testing.T) {
	enterShop(t)
	const want = `shop: 3 of 12
  not noticed  shop.go:23: fence: term < 2
  never fires  shop.go:26: refusal: checkName(name)
  never fires  shop.go:29: refusal: n < len(name)
  not noticed  shop.go:32: sync: f.Sync()
  never fires  shop.go:36: deletion: used
  never fires  shop.go:46: refusal: count < 1
  never fires  shop.go:53: deletion: name != "own"
  never fires  shop.go:58: refusal: count > 0
  never fires  shop.go:65: refusal: inStock(count)
the tests notice 3 of 12 guards
`
	var out strings.Builder
	if err := run([]string{"."}, &out); !errors.Is(err, errSurvivors) || out.String() != want {
		t.Errorf("got %v after:\n%s", err, &out)
	}
}

func TestTestsOfAnotherPackageCanNotice(t *testing.T) {
	enterShop(t)
	for _, other := range []string{"./till", "./kiosk"} { // the second one builds and runs a program
		var out strings.Builder
		err := run([]string{"-only", "count > 0|inStock", "-also", other, "."}, &out)
		if err != nil || !strings.HasSuffix(out.String(), "the tests notice 2 of 2 guards\n") {
			t.Errorf("with %s, got %v after:\n%s", other, err, &out)
		}
	}
}

func TestSeedRepeatsASample(t *testing.T) {
	enterShop(t)
	draw := func(seed string) string {
		var out strings.Builder
		if err := run([]string{"-sample", "4", "-seed", seed, "-list", "."}, &out); err != nil {
			t.Fatal(err)
		}
		_, guards, _ := strings.Cut(out.String(), "\n")
		return guards
	}
	if first, again, other := draw("1"), draw("1"), draw("2"); strings.Count(first, "\n") != 4 || first != again || first == other {
		t.Errorf("the seeds 1, 1 and 2 draw:\n%s\n%s\n%s", first, again, other)
	}
}

func TestOnlyChangedLinesCountByDefault(t *testing.T) {
	enterShop(t)
	shell(t, `sed 's/term < 2/term < 3/' shop.go >new && mv new shop.go && echo 'package shop; var _ = checkName("")' >new.go`)
	const want = "new.go:1: refusal: checkName(\"\")\nshop.go:23: fence: term < 3\n"
	var out strings.Builder
	if err := run([]string{"-base", "HEAD", "-list"}, &out); err != nil || out.String() != want {
		t.Errorf("got %v after:\n%s", err, &out)
	}
}

func TestBrokenTestNoticesNothing(t *testing.T) {
	enterShop(t)
	shell(t, `echo 'func TestBroken(t *testing.T) { t.Fail() }' >>shop_test.go`)
	var out strings.Builder
	if err := run([]string{"."}, &out); err == nil || !strings.Contains(err.Error(), "[TestBroken]") || out.Len() > 0 {
		t.Errorf("got %v after:\n%s", err, &out)
	}
}
