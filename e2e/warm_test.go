//go:build all

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The handler answers with the number of requests that its guest has seen.
func TestFreshGuestsBeginWhereAWarmOneEnded(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	handler := guest.C(t, filepath.Join("..", "runtime", "testdata", "handler", "c", "main.c"), "-mexec-model=reactor")
	counts := func(want string) {
		t.Helper()
		rig.Wait(t, "request number "+want, time.Minute, func() error { return answerHas(n, "/app", " 0 "+want+"\n") })
		for range 5 {
			if err := answerHas(n, "/app", " 0 "+want+"\n"); err != nil {
				t.Fatal(err)
			}
		}
	}
	n.Run("--name", "app", "--http", "/app", "--warm", "/app/a?b=1,2", "--warm", "/app/c", handler)
	counts("3")
	if shown := n.CLI("inspect", "-o", "table", "app").Stdout; !strings.Contains(shown, "/app/a?b=1,2, /app/c") {
		t.Errorf("inspect shows\n%s", shown)
	}

	n.Kill()
	n.Start()
	counts("3")

	if r := n.CLI("update", "--warm", "/app", "app"); r.Code != 0 {
		t.Fatalf("%+v", r)
	}
	counts("2")

	mustRefuse(t, n, "--warm is for fresh guests", "update", "--http-reuse", "app")
	mustRefuse(t, n, "is not below a route", "update", "--warm", "/other", "app")
	mustRefuse(t, n, "add a route", "run", "--warm", "/", handler)
}

func TestGuestsThatCannotBeWarmedStillAnswer(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	handler := guest.C(t, filepath.Join("..", "runtime", "testdata", "warm.c"), "-mexec-model=reactor")
	n.Run("--name", "app", "--http", "/", "--warm", "/random", handler)
	rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, "/random", "200") })
	const why = "it calls random_get, and only Go's own generators"
	if shown := n.CLI("inspect", "-o", "table", "app").Stdout; !strings.Contains(shown, "no: "+why) {
		t.Errorf("inspect shows\n%s", shown)
	}
	rig.Wait(t, "the reason in the log", time.Minute, func() error {
		logs := n.CLI("logs", "app")
		return rig.Want("reasons", strings.Count(logs.Stdout+logs.Stderr, "guests are not warm: "+why), 1)
	})
}
