package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTopRequiresTerminal(t *testing.T) {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	for _, to := range []io.Writer{out, io.Discard} {
		var errs strings.Builder
		code := Main([]string{"wasmatrix", "top"}, to, &errs, Build{})
		if code != 2 || !strings.Contains(errs.String(), "needs a terminal; in scripts use `wasmatrix ps`") {
			t.Errorf("exit code %d: %s", code, errs.String())
		}
	}
}
