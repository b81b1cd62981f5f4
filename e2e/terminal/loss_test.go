//go:build all

package terminal

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestLostNodesHideNothing(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	rig.Wait(t, "three voters", 20*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err != nil {
			return err
		}
		return rig.Want("the number of voters", len(status.Voters), 3)
	})
	newUserAt(t, c.Any()).types(
		line{typed: "wasmatrix run --name ticker actor.wasm -- tick 100", shows: "ticker … running"},
		line{typed: "wasmatrix run --name page --http /page actor.wasm -- say hello", shows: "page … running"},
	)
	runner := c.Get(c.Any().Inspect("ticker").NodeName)
	u := newUserAt(t, runner)
	others := slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *rig.Node) bool { return n == runner })
	withoutLeader(u, others)
	c.WaitFormed(3)
	followThroughDyingNode(u, others[0])
}

// withoutLeader kills two of three voters for a while, so that the user's node has to answer alone.
func withoutLeader(u user, others []*rig.Node) {
	u.t.Helper()
	for _, n := range others {
		n.Kill()
		defer n.Restart()
	}
	rig.Wait(u.t, "the node to have no leader", 20*time.Second, func() error { // it may lead for another moment
		_, err := u.node.TryStatus()
		if err == nil {
			return errors.New("it knows one")
		}
		if e, ok := errors.AsType[*rig.Error](err); ok && e.Code == "NO_LEADER" {
			return nil
		}
		return err
	})
	copied := "note: there has been no leader for …s, so node " + u.node.Name +
		" answers from its copy of the records, which is …s old for "
	u.types(
		line{typed: "wasmatrix status", shows: "leader: none … running … " + copied, code: 1},
		line{typed: "wasmatrix ps", shows: copied + "… ticker … " + u.node.Name + " … running"},
		line{typed: "wasmatrix inspect ticker", shows: copied + "… name: ticker"},
		line{typed: "wasmatrix logs -n 1 ticker", shows: copied + "… tick"},
		line{typed: "wasmatrix routes", shows: copied + "… /page"},
		line{typed: "wasmatrix events", shows: copied + "… instance.started … ticker"},
	)
}

// followThroughDyingNode follows an instance on the user's node through another one, which dies.
func followThroughDyingNode(u user, dying *rig.Node) {
	u.t.Helper()
	token, err := u.node.Token("viewer")
	if err != nil {
		u.t.Fatal(err)
	}
	// It has just restarted. A new token works at once on most voters, and on the others a little
	// later.
	rig.Wait(u.t, "the node to know the token", 20*time.Second, func() error {
		return dying.CLIAs(token.Reveal(), "status").Err()
	})
	u.types(line{typed: away("wasmatrix login " + dying.IP + " --token " + token.Reveal()), shows: "signed in"})
	byLogin := u.starts(away("wasmatrix logs -f --timeout 5s ticker"))
	byAddr := u.starts(away("wasmatrix logs -f --timeout 5s ticker --addr " + dying.IP))
	byLogin.Shows("tick ")
	byAddr.Shows("tick ")
	dying.Kill()
	byAddr.Shows("note: no answer from the cluster through " + dying.RPC() + "; continuing through ")
	for _, x := range []*rig.Terminal{byLogin, byAddr} {
		before := lastTick(x.Screen())
		x.Until("each line once, and new ones", func(screen string) bool { return lastTick(screen) > before+2 })
		x.Type("\x03") // Ctrl+C
	}
}

// lastTick returns the number of the last line from a ticking guest, or 0 if lines are missing or
// repeated. The screen doesn't show the first ones for long.
func lastTick(screen string) (last int) {
	for _, tick := range regexp.MustCompile(`(?m)^tick (\d+)$`).FindAllStringSubmatch(screen, -1) {
		n, err := strconv.Atoi(tick[1])
		if err != nil || last > 0 && n != last+1 {
			return 0
		}
		last = n
	}
	return last
}

func TestLossOfOneOfTwoNodesIsExplained(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	lost := c.Followers()[0]
	u := newUserAt(t, c.Leader())
	rig.Wait(t, "an instance on "+lost.Name, 20*time.Second, func() error { // the other one may be ready earlier
		started, err := u.node.TryRun(guest.Actor(t), "--", "forever")
		if err != nil {
			return err
		}
		return rig.Want("the node", started[0].NodeName, lost.Name)
	})
	lost.Kill()
	events := u.starts("wasmatrix events -f")
	events.Until("the reason why nothing moves", func(screen string) bool {
		return matches(screen, "…node.unreachable "+lost.Name+" reason=this node lost contact with most others … Nothing moves until …")
	})
	events.Type("\x03") // Ctrl+C
	u.types(line{typed: "wasmatrix ps", shows: lost.Name + " … unknown"})
}
