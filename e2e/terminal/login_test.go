//go:build all

package terminal

import (
	"strings"
	"testing"
)

// away returns a command line without the settings that newUser makes, as on a computer outside the
// cluster.
func away(typed string) string {
	return "unset WASMATRIX_ADDR; export WASMATRIX_DATA_DIR=$HOME/node; " + typed
}

// newToken returns the token of a new user of the shared cluster.
func newToken(t *testing.T, name string) string {
	t.Helper()
	var created struct{ Token string }
	cluster.Get("n1").JSON(&created, "token", "create", "--name", name)
	return created.Token
}

func TestLoginWorksForEachNode(t *testing.T) {
	t.Parallel()
	u, token := newUser(t), newToken(t, "traveler")
	x := u.starts(away("wasmatrix login " + cluster.Get("n1").IP))
	x.Shows("Token")
	x.Type(token + "\r")
	x.Shows("signed in to cluster")
	if code := x.Exited(); code != 0 || strings.Contains(x.Screen(), token) {
		t.Errorf("exit code %d\n%s", code, x.Screen())
	}
	u.types(
		line{typed: away("wasmatrix login"), shows: "chosen by: the last login"},
		line{typed: away("wasmatrix members"), shows: "n1 … n2 … n3"},
		line{typed: away("wasmatrix members --addr " + cluster.Get("n2").IP), shows: "n1 … n2 … n3"},
		// As if the node of the login were down.
		line{typed: away(`sed -i 's/"addr":"[^"]*"/"addr":"127.0.0.1:1"/' .config/wasmatrix/login.json; wasmatrix members`),
			shows: "n1 … n2 … n3"},
		line{typed: away("wasmatrix logout"), shows: "signed out"},
		line{typed: away("wasmatrix members --addr " + cluster.Get("n2").IP), shows: "needs a token: sign in with", code: 1},
	)
}

// People started programs in the cluster of their login because `wasmatrix dev` had ended, or the
// other way round.
func TestUserLearnsWhichOfTwoClustersACommandChanges(t *testing.T) {
	t.Parallel()
	u, login := newUser(t), "wasmatrix login --token "+newToken(t, "developer")+" "+cluster.Get("n1").IP
	run := away("wasmatrix run --name where actor.wasm -- exit")
	dev := u.starts(away("exec wasmatrix dev --no-open"))
	dev.Shows("Press Ctrl-C")
	u.types(
		line{typed: run, shows: "where"},
		line{typed: away(login), shows: "commands use cluster wasmatrix on this host until it ends … when no node runs on this host"},
		line{typed: away("wasmatrix login"), shows: "chosen by: a node runs on this host"},
		line{typed: away("wasmatrix members"), shows: "dev1"},
		line{typed: run, shows: "note: this changes cluster wasmatrix on this host … where"},
	)
	dev.Type("\x03") // Ctrl+C
	if code := dev.Exited(); code != 0 {
		t.Errorf("dev: exit code %d", code)
	}
	answers := func(key, want string, code int) {
		t.Helper()
		x := u.starts(run)
		x.Shows("Continue? [y/N]")
		x.Type(key + "\r")
		if got := x.Exited(); got != code || !strings.Contains(x.Screen(), want) {
			t.Errorf("%q: exit code %d\n%s", key, got, x.Screen())
		}
	}
	answers("", "nothing was changed", 1)
	u.types(line{typed: run + " </dev/null", shows: "no node runs on this host any more, so this changes cluster … where"})
	answers("Y", "where", 0)
	u.types(line{typed: run, shows: "where"})
}
