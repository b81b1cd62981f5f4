package patch

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

func TestPatchStaysSmall(t *testing.T) {
	text, err := os.ReadFile("wazero.patch")
	if err != nil {
		t.Fatal(err)
	}
	if lines := bytes.Count(text, []byte("\n")); lines > 200 {
		t.Errorf("the patch has %d lines; with more than 200, it is a fork", lines)
	}
}

func TestMakeTestsWithThePatch(t *testing.T) {
	if os.Getenv("MAKELEVEL") == "" {
		t.Skip("needs make")
	}
	if Name() == "" || !strings.HasSuffix(Compiler(), "+"+Name()) {
		t.Errorf("the compiler is %q", Compiler())
	}
}
