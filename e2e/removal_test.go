//go:build all

package e2e

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestNodesAreRemovedDownToOne(t *testing.T) {
	t.Parallel()
	c := withData(t, 4)
	var removed struct{ Voters []string }

	// A spare host takes the vote and the data of the leader, which runs the command itself.
	leader := c.Leader()
	leader.JSON(&removed, "node", "remove", leader.Name)
	if len(removed.Voters) != 3 || slices.Contains(removed.Voters, leader.Name) {
		t.Errorf("the voters are %v", removed.Voters)
	}
	leader.WaitExit(copiesWithin)
	waitCopies(t, c.Any(), 3)

	dead, last := c.Followers()[0], c.Followers()[1]
	dead.Kill()
	waitCopies(t, last, 2)
	if r := last.CLI("node", "remove", last.Name); !strings.Contains(r.Stderr, "start or remove "+dead.Name) {
		t.Errorf("with a voter missing: %q", r.Stderr)
	}
	if last.JSON(&removed, "node", "remove", dead.Name); len(removed.Voters) != 1 {
		t.Errorf("the voters are %v", removed.Voters)
	}

	// The only voter stops, and hands everything to the standby.
	waitCopies(t, last, 2)
	voter, last := c.Leader(), c.Followers()[0]
	query(t, last, "shop", "INSERT INTO t VALUES ('second')")
	voter.Leave(copiesWithin)
	waitRows(t, last, "first+second")
	stores(t, last, "get first", "get first = 1")
	last.JSON(&removed, "node", "remove", voter.Name)
	if r := last.CLI("node", "remove", last.Name); !strings.Contains(r.Stderr, "add a host first") {
		t.Errorf("the last node: %q", r.Stderr)
	}
}

// The leader dies when the node has lost its vote, and its data may be on the way to another one.
//
//test:nightly
func TestRemovalIsFinishedAfterTheLeaderDies(t *testing.T) {
	t.Parallel()
	c := addData(t, product.Insecure().Form(t, 4))
	leader, voters := c.Leader(), c.Any().Status().Voters
	followers := slices.DeleteFunc(c.Followers(), func(n *rig.Node) bool { return !slices.Contains(voters, n.Name) })
	leaving, staying := followers[0], followers[1]
	first := staying.Command(t.Context(), "node", "remove", leaving.Name)
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, leaving.Name+" to lose its vote", copiesWithin, func() error {
		status, err := staying.TryStatus()
		return errors.Join(err, rig.Want("it votes", slices.Contains(status.Voters, leaving.Name), false))
	})
	leader.Kill()
	leader.Restart()
	if err := first.Wait(); err != nil {
		t.Fatalf("node remove: %v", err)
	}
	leaving.WaitExit(copiesWithin)
	if status := waitCopies(t, staying, 3); slices.Contains(status.Voters, leaving.Name) {
		t.Errorf("the voters are %v", status.Voters)
	}
	leader.Kill()
	waitRows(t, staying, "first")
}

// Of two nodes, only one votes, and the other can't check tokens. It refused the calls on the
// command's open connection for an hour.
func TestRemovalReturnsAlthoughTheCommandsNodeLosesItsVote(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	gone, via := c.Followers()[0], c.Followers()[1]
	token, err := via.Token("admin")
	if err != nil {
		t.Fatal(err)
	}
	if r := via.CLIAs(token.Reveal(), "node", "remove", gone.Name, "--timeout", "2m"); !strings.Contains(r.Stdout, `"removed"`) {
		t.Errorf("node remove: %+v", r)
	}
	if conn, err := gone.Dial(t.Context(), gone.Ingress()); err == nil {
		t.Errorf("the removed node takes requests, which it can't pass on (%v)", conn.Close())
	}
}
