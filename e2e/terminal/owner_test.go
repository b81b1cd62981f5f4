//go:build all

package terminal

import (
	"os"
	"testing"
)

func TestOtherUsersLearnHowToUseANode(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("acting as another user needs root")
	}
	const other = "setpriv --reuid 65534 --regid 65534 --clear-groups wasmatrix "
	const advice = "error: only root can use the node on this host (…/node.sock): run the command with sudo and --addr unix:/…, " +
		"or sign in with `wasmatrix login` (PERMISSION_DENIED)"
	newUser(t).types(
		line{typed: other + "members", shows: advice, code: 1},
		line{typed: other + "stop web", shows: advice, code: 1},
		line{typed: other + "status --alive", shows: advice, code: 1},
	)
}
