//go:build all

package terminal

import "testing"

func TestDeployNotesAStaleModule(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.writes("src/main.c", "// the source")
	u.writes("wasmatrix.yaml", `app: stale
components:
  job:
    module: out/job.wasm
    build: mkdir -p out; test -e out/job.wasm || cp actor.wasm out/job.wasm
    schedule: "@yearly"
`)
	const notes = "wasmatrix deploy 2>&1 | grep newer; echo end"
	u.types(
		line{typed: "wasmatrix deploy --build", shows: "Release 1 of stale is running."},
		line{typed: "touch -t 200101010000 src/main.c; touch -t 200201010000 out/job.wasm; touch src/.swap; " + notes, prints: "end"},
		line{typed: "touch app.db app.sqlite3-wal; " + notes, prints: "end"},
		line{typed: "touch src/main.c; " + notes,
			prints: "note: src/main.c is newer than out/job.wasm; to build the module again, run `wasmatrix deploy --build` end"},
		// Like make and cargo, this build has nothing to do.
		line{typed: "wasmatrix deploy --build >/dev/null; " + notes, prints: "end"},
		line{typed: "wasmatrix app rm stale"},
	)
}

func TestAFailedBuildNamesTheMissingTool(t *testing.T) {
	t.Parallel()
	newUser(t).types(line{
		typed: "wasmatrix init --template rust >/dev/null 2>&1; w=$(command -v wasmatrix); PATH=/nowhere $w deploy --build",
		shows: "the build of api failed: … cargo is not installed, or not in PATH: get Rust from https://rustup.rs", code: 1,
	})
}
