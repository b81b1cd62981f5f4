//go:build all

package terminal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestAttachedGuestsBehaveLikePrograms(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --attach actor.wasm -- say hello err oops exit 7", shows: "hello … oops", code: 7},
		line{typed: "wasmatrix run --attach actor.wasm -- say hello", prints: "hello"},
		line{typed: "wasmatrix run --attach actor.wasm -- trap", shows: "error: instance … failed: … unreachable", code: 1},
		line{typed: "wasmatrix run --attach --restart on-failure --max-retries 1 --backoff 1ms actor.wasm -- say again exit 5",
			prints: "again…again", code: 5},
		line{typed: "wasmatrix run --attach --count 2 actor.wasm -- say both exit 3", shows: "| both … | both", code: 3},
		line{typed: "wasmatrix run --attach -o json actor.wasm -- say hello exit 256", prints: `{…"line":"hello"…}`, code: 1},
		line{typed: "wasmatrix run --attach - <actor.wasm -- say piped", prints: "piped"},
		line{typed: "wasmatrix run -", shows: "error: standard input is a terminal", code: 1},
		line{typed: "wasmatrix run - </dev/null", shows: "error: standard input is empty", code: 1},
	)
}

func TestAttachedGuestsStopWithTheirCommand(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	x := u.starts("wasmatrix run --attach --name typed actor.wasm -- say ready forever")
	x.Shows("ready")
	x.Type("\x03") // Ctrl+C
	if code := x.Exited(); code == 0 {
		t.Error("after Ctrl+C, the exit code is 0")
	}
	u.types(
		line{typed: "wasmatrix ps -a --name typed", shows: "typed … stopped"},
		line{typed: "timeout -s TERM 5 wasmatrix run --attach --name killed actor.wasm -- say ready forever",
			shows: "ready", code: 124},
		line{typed: "wasmatrix ps -a --name killed", shows: "killed … stopped"},
		line{typed: "wasmatrix run --attach --name cut actor.wasm -- tick 10 | head -n 1", prints: "tick 1"},
		line{typed: "wasmatrix logs -f cut >cut.txt; wasmatrix ps -a --name cut", shows: "cut … stopped"},
	)
}

// page is a module that serves HTTP requests, and its arguments.
const page = `actor.wasm -- say "Content-Type: text/plain" say "" say welcome`

func TestServingInstancesNameTheirURL(t *testing.T) {
	t.Parallel()
	newUser(t).types(
		line{typed: "wasmatrix run --http /served " + page + " 2>notes.txt; curl -s $(sed -n 's/note: serving //p' notes.txt)",
			shows: "welcome"},
		line{typed: "wasmatrix run --name api --http shop.example.com/api " + page, shows: "note: serving http://shop.example.com:8080/api"},
	)
}

func TestInterruptedStartSaysHowToStopIt(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	if err := os.WriteFile(filepath.Join(u.home, "large.wasm"), guest.Large(3000), 0o600); err != nil {
		t.Fatal(err)
	}
	x := u.starts("wasmatrix run large.wasm")
	x.Until("a progress bar", func(screen string) bool {
		return matches(screen, "…compiling the module on node n… [=… about …%…")
	})
	x.Type("\x03")
	x.Shows("the instance may start anyway; to stop it, run `wasmatrix stop ")
	if code := x.Exited(); code == 0 {
		t.Error("the exit code is 0")
	}
	u.types(line{typed: "wasmatrix stop large", shows: "large … stopped"})
}
