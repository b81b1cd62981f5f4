//go:build all

package terminal

import "testing"

func TestErrorsOfLocalFilesNameTheFile(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix operator snapshot save .", shows: ". is a directory; add the name of a file (INVALID_REQUEST)", code: 1},
		line{typed: "wasmatrix operator snapshot save gone/s", shows: "error: can't write gone/s: … (INVALID_REQUEST)", code: 1},
		line{typed: "wasmatrix operator debug --duration 0s --file .", shows: "error: . is a directory", code: 1},
		line{typed: "wasmatrix operator snapshot restore actor.wasm", shows: "error: actor.wasm is not a valid snapshot", code: 1},
		line{typed: "wasmatrix ps >/dev/full", shows: "error: write /dev/stdout: no space left … (RESOURCE_EXHAUSTED)", code: 1},
		line{typed: "wasmatrix operator snapshot save s && ls", shows: "3 nodes and 7 providers … s"},
	)
}
