package patch_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/patch"
)

func TestPatchesStaySmall(t *testing.T) {
	files, err := filepath.Glob("wazero/*.patch")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	lines := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		inTest := false
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "+++ ") {
				inTest = strings.HasSuffix(line, "_test.go\n")
			} else if !inTest && !strings.HasPrefix(line, "--- ") && strings.ContainsAny(line[:1], "+-") {
				lines++
			}
		}
		if !inTest {
			t.Errorf("%s doesn't end with a test", file)
		}
	}
	if t.Logf("the patches add or remove %d lines, without tests", lines); lines > 1200 {
		t.Error("with more than 1,200, they are a fork")
	}
}

func TestMakeTestsWithThePatch(t *testing.T) {
	if os.Getenv("MAKELEVEL") == "" {
		t.Skip("needs make")
	}
	if patch.Name() == "" || !strings.HasSuffix(patch.Compiler(), "+"+patch.Name()) {
		t.Errorf("the compiler is %q", patch.Compiler())
	}
}
