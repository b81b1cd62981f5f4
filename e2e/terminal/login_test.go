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

// While `wasmatrix dev` ran, `sql --dump` saved its data in place of production's. After it had
// ended, a script that reset its data emptied production.
func TestCommandAsksWhichOfTwoClustersItMeans(t *testing.T) {
	t.Parallel()
	u, login := newUser(t), "wasmatrix login --token "+newToken(t, "developer")+" "+cluster.Get("n1").IP
	answers := func(typed, question, answer, want string, code int) {
		t.Helper()
		x := u.starts(away(typed))
		x.Shows(question)
		x.Type(answer + "\r")
		if got := x.Exited(); got != code || !strings.Contains(x.Screen(), want) {
			t.Errorf("%s, %q: exit code %d\n%s", typed, answer, got, x.Screen())
		}
	}
	dev := u.starts(away("exec wasmatrix dev --no-open"))
	dev.Shows("Press Ctrl-C")
	const both = "2 clusters are possible; add --addr dev for … or --addr login for cluster"
	u.types(
		line{typed: away("wasmatrix run --name where actor.wasm -- exit"), shows: "where"},
		line{typed: away(login), shows: "other commands use it with --addr login"},
		line{typed: away("wasmatrix login"), shows: both, code: 1},
		line{typed: away("wasmatrix members </dev/null"), shows: both, code: 1},
		line{typed: away("wasmatrix sql --dump where saved.db </dev/null"), shows: both, code: 1},
		line{typed: away("wasmatrix members --addr dev"), shows: "dev1"},
		line{typed: away("WASMATRIX_ADDR=login wasmatrix members"), shows: "n1 … n2 … n3"},
	)
	answers("wasmatrix members", "Type its name:", "", "no cluster was chosen", 1)
	answers("wasmatrix members", "Type its name:", "dev", "dev1", 0)
	answers("wasmatrix members", "Type its name:", "login", "n3", 0)
	dev.Type("\x03") // Ctrl+C
	if code := dev.Exited(); code != 0 {
		t.Errorf("dev: exit code %d\n%s", code, dev.Screen())
	}

	const change = "wasmatrix kv put where.cache k --value v"
	u.types(
		line{typed: away(change + " </dev/null"), shows: "has run where, but has ended, so nothing was changed", code: 1},
		line{typed: away("wasmatrix members --addr dev"), shows: "`wasmatrix dev` doesn't run", code: 1},
		line{typed: away("wasmatrix members </dev/null"), shows: "n1 … n2 … n3"},
		line{typed: away("wasmatrix kv put elsewhere k --value v </dev/null >/dev/null")},
		line{typed: away(change + " --addr login </dev/null >/dev/null")},
	)
	answers(change, "[y/N]", "", "nothing was changed", 1)
	answers(change, "[y/N]", "y", "", 0)
	u.types(line{typed: away(change + " </dev/null >/dev/null")})
}

func TestHostThatIsSignedInToItsOwnClusterIsNotAsked(t *testing.T) {
	t.Parallel()
	u, node := newUser(t), cluster.Get("n2")
	onHost := "unset WASMATRIX_ADDR; export WASMATRIX_DATA_DIR=" + node.DataDir + "; wasmatrix "
	u.types(
		line{typed: onHost + "login --token " + newToken(t, "resident") + " " + cluster.Get("n1").IP, shows: "from now on"},
		line{typed: onHost + "members </dev/null", shows: "n1 … n2 … n3"},
		line{typed: onHost + "members --addr local", shows: "n1 … n2 … n3"},
	)
}
