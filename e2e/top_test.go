//go:build all

package e2e

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The leader fails while top is open, then the node that top is connected to restarts.
//
//test:nightly
func TestTopShowsEventsAndReconnects(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, via := c.Leader(), c.Followers()[0]
	x := rig.OnTerminal(t, 100, 30, exec.Command(product.Client, "top", "--addr", via.Addr()))
	x.Shows("leader " + leader.Name)
	x.Shows("no live instances")

	started := via.Run("--name", "talker", actor(t), "--", "say", "hello from inside", "forever")
	x.Shows("instance.started")
	x.Shows("talker")
	x.Type("/talk\r")
	x.Shows(`matching "talk"`)
	x.Type("\r") // opens the instance
	x.Shows("INSTANCE " + started[0].InstanceID)
	x.Shows("hello from inside")
	x.Type("\x1b")
	x.Shows("EVENTS")

	leader.Kill()
	x.Until("the new leader", func(screen string) bool {
		return strings.Contains(screen, "took over leadership from "+leader.Name)
	})

	via.Kill()
	x.Shows("incomplete data from unix:") // the path that follows may not fit on the screen
	leader.Restart()
	via.Restart()
	x.Until("top to reconnect", func(screen string) bool {
		return strings.Contains(screen, "nodes: 3 alive") && strings.Contains(screen, "talker")
	})
	x.Type("q")
	if code := x.Exited(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
