package project

import (
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestRealPathEndsAtLoopsAndErrors(t *testing.T) {
	root := files.New(files.Config{Limit: 1 << 20}).Root()
	if err := errors.Join(root.Symlink("loop", "loop"), root.Symlink("tmp/.././tmp", "link")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"link": "/tmp", "loop": "", "none/../tmp": ""} {
		if got, ok := realPath(root, name, func() {}); got != want || ok != (want != "") {
			t.Errorf("%s: got %q and %t, want %q", name, got, ok, want)
		}
	}
}
