//go:build all

package terminal

import "testing"

func TestDeployBuildsAStaleModule(t *testing.T) {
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
	const builds = "wasmatrix deploy 2>&1 | grep -c building; echo end"
	u.types(
		line{typed: "wasmatrix deploy", shows: "building job … Release 1 of stale is running."},
		line{typed: "touch -t 200101010000 src/main.c; touch -t 200201010000 out/job.wasm; " + builds, prints: "0 end"},
		line{typed: "wasmatrix deploy --build", shows: "building job"},
		line{typed: "touch src/main.c; wasmatrix deploy --build=false", prints: "stale runs like this already (release 1)."},
		line{typed: builds, prints: "1 end"},
		// Like make and cargo, that build had nothing to do.
		line{typed: builds, prints: "0 end"},
		line{typed: "wasmatrix deploy --set FLAGS=-O2", shows: "FLAGS: the app file has no such variable … add --build", code: 2},
		line{typed: "wasmatrix deploy --set FLAGS=-O2 --build", shows: "building job"},
		line{typed: "sed -i 's/mkdir -p out/exit 1/' *.yaml; touch -t 200001010000 out/job.wasm; wasmatrix deploy", code: 1,
			shows: "the build of job failed … src/main.c is newer than out/job.wasm … --build=false"},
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
