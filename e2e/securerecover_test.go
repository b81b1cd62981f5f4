//go:build all

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// trusted checks that a cluster accepts a user's token and a new node, and still rejects a revoked
// token.
func trusted(t *testing.T, c *rig.Cluster, n *rig.Node, user, revoked string) {
	t.Helper()
	rig.Wait(t, "the cluster to accept users", movedWithin, func() error { return n.CLIAs(user, "ps").Err() })
	if revoked != "" && n.CLIAs(revoked, "ps").Err() == nil {
		t.Error("a revoked token works again")
	}
	alive := n.Status().Members.Alive
	c.Node("new").Start("--join", n.IP)
	c.WaitFormed(alive + 1)
}

// createToken returns a user's token.
func createToken(t *testing.T, n *rig.Node, name string) string {
	t.Helper()
	var created struct{ Token string }
	n.JSON(&created, "token", "create", "--name", name)
	return created.Token
}

func TestNewQuorumTrustsTheSameUsersAndNodes(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	user, revoked := createToken(t, c.Any(), "kept"), createToken(t, c.Any(), "revoked")
	c.Any().JSON(&struct{}{}, "token", "revoke", "revoked")
	rig.WaitReady(t, c.Nodes()...) // each voter has the revocation
	left, _ := loseQuorum(t, c)
	recoverOn(t, left)
	trusted(t, c, left, user, revoked)
}

// A node that never voted doesn't know the authority's key.
func TestNewQuorumWithoutAVoterNeedsABackup(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--voters", "1")
	voter, left, standby := c.Leader(), c.Followers()[0], c.Followers()[1]
	rig.Wait(t, "a standby", movedWithin, func() error {
		copies := voter.Status().Copies
		if len(copies) > 0 && slices.Contains(copies[0].Good, left.Name) {
			left, standby = standby, left
		}
		return rig.Want("it has a copy", len(copies) > 0 && slices.Contains(copies[0].Good, standby.Name), true)
	})
	user := createToken(t, voter, "kept")
	backup := filepath.Join(t.TempDir(), "backup")
	voter.JSON(&struct{}{}, "operator", "snapshot", "save", backup)
	other := product.Form(t, 1).Any()
	foreign := filepath.Join(t.TempDir(), "foreign")
	other.JSON(&struct{}{}, "operator", "snapshot", "save", foreign)
	voter.Kill()
	standby.Kill()
	if err := os.RemoveAll(voter.DataDir); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		want string
		args []string
	}{
		{"add --snapshot FILE", []string{"--yes"}},
		{"another authority", []string{"--yes", "--snapshot", foreign}},
		{"nothing was changed", []string{"--snapshot", backup}},
	} {
		rig.Wait(t, step.want, movedWithin, func() error { // the death of the voter must be noticed first
			err := left.CLI(append([]string{"operator", "recover"}, step.args...)...).Err()
			if err != nil && strings.Contains(err.Error(), step.want) {
				return nil
			}
			return err
		})
	}
	left.JSON(&struct{}{}, "operator", "recover", "--yes", "--snapshot", backup)
	trusted(t, c, left, user, "")
	left.JSON(&struct{}{}, "operator", "snapshot", "restore", backup)
	if err := left.CLIAs(user, "ps").Err(); err != nil {
		t.Errorf("after restoring the backup: %v", err)
	}
}
