package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v3"
)

// The library returns zero if a flag is read as another type than its own.
func TestFlagsAreReadAsTheirOwnType(t *testing.T) {
	getters := map[string]map[string]bool{} // by the name of the flag
	all := commands()
	all[""] = tree()
	for _, c := range all {
		for _, f := range c.Flags {
			name := f.Names()[0]
			if getters[name] == nil {
				getters[name] = map[string]bool{}
			}
			getters[name][getterOf(t, f)] = true
		}
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	read := regexp.MustCompile(`\.(String|StringSlice|Bool|Duration|Float\d*|U?[Ii]nt\d*)\("([a-z-]+)"\)`)
	calls := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range read.FindAllStringSubmatch(string(source), -1) {
			if calls++; !getters[call[2]][call[1]] && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s calls %s, but the flag needs %v", file, call[0], getters[call[2]])
			}
		}
	}
	if calls < 100 {
		t.Errorf("only %d calls were found", calls)
	}
}

func getterOf(t *testing.T, f cli.Flag) string {
	t.Helper()
	if err := f.PreParse(); err != nil {
		t.Fatal(err)
	}
	switch f.Get().(type) {
	case string:
		return "String"
	case []string:
		return "StringSlice"
	case bool:
		return "Bool"
	case int:
		return "Int"
	case uint64:
		return "Uint64"
	case float64:
		return "Float64"
	case time.Duration:
		return "Duration"
	}
	t.Fatalf("--%s has the unknown type %T", f.Names()[0], f.Get())
	return ""
}
