//go:build all

package stories

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestFormerVoterDeletesItsCopy(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	first, former, spare := c.Nodes()[0], c.Nodes()[2], c.Node("spare")
	waitVote(t, first, former)
	upload, download := filepath.Join(t.TempDir(), "upload"), filepath.Join(t.TempDir(), "download")
	content := strings.Repeat("film", 1<<18)
	if err := errors.Join(
		os.WriteFile(upload, []byte(content), 0o600), first.CLI("blob", "put", "shop", "film", upload).Err(),
		first.CLI("sql", "shop", "CREATE TABLE t(v); INSERT INTO t VALUES ('kept')").Err(),
	); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the blob's copy", time.Minute, func() error {
		return rig.Want("it is there", strings.Contains(dataFilesOf(former), "/blobs/"), true)
	})
	spare.Start("--join", first.Gossip())
	c.WaitFormed(4)
	rig.WaitReady(t, c.Nodes()...)
	former.Kill()
	waitVote(t, first, spare)
	former.Restart()
	rig.Wait(t, "the deletion", 3*time.Minute, func() error { return rig.Want("files", dataFilesOf(former), "") })

	rows, blob := former.CLI("sql", "shop", "SELECT v FROM t"), former.CLI("blob", "get", "shop", "film", download)
	got, err := os.ReadFile(download)
	err = errors.Join(rows.Err(), blob.Err(), err)
	if err != nil || !strings.Contains(rows.Stdout, "kept") || string(got) != content {
		t.Errorf("the table has %q, and the blob %d bytes: %v", rows.Stdout, len(got), err)
	}
}

// waitVote waits until a node is one of three voters, and has the data.
func waitVote(t *testing.T, via, n *rig.Node) {
	t.Helper()
	rig.Wait(t, n.Name+" to vote", 3*time.Minute, func() error {
		status, err := via.TryStatus()
		return errors.Join(err, rig.Want("it votes", len(status.Voters) == 3 && slices.Contains(status.Voters, n.Name), true))
	})
	rig.WaitReady(t, n)
}

// dataFilesOf lists a node's directories of keys and databases, and its contents of blobs.
func dataFilesOf(n *rig.Node) string {
	groups, _ := filepath.Glob(filepath.Join(n.DataDir, "*", "group-*"))
	contents, _ := filepath.Glob(filepath.Join(n.DataDir, "blobs", "*", "*"))
	return strings.Join(append(groups, contents...), " ")
}

//test:large
func TestLargeVotesMoveForAReasonAndLeaveNoCopy(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("waits for minutes; run `make large`")
	}
	const within = 3 * time.Minute
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 600<<20)
	if err != nil {
		t.Skip(err)
	}
	c := product.Form(t, 3)
	first, second, third, spare := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2], c.Node("spare")
	says := func(text string, args ...string) {
		t.Helper()
		rig.Wait(t, text, within, func() error {
			r := first.CLI(args...)
			return rig.Want(r.Stdout+r.Stderr, strings.Contains(r.Stdout+r.Stderr, text), true)
		})
	}
	waitVote(t, first, third)
	upload := filepath.Join(t.TempDir(), "upload")
	if err := errors.Join(
		os.WriteFile(upload, make([]byte, 120<<20), 0o600), first.CLI("blob", "put", "shop", "film", upload).Err(),
		first.CLI("sql", "shop", "CREATE TABLE t(v); INSERT INTO t VALUES ('kept')").Err(), first.CLI("operator", "verify").Err(),
	); err != nil {
		t.Fatal(err)
	}

	t.Log("A host that is too small gets no vote.")
	disk.Leave(150 << 20)
	spare.DataDir = disk.Path()
	spare.Start("--join", first.Gossip())
	c.WaitFormed(4)
	rig.Hold(t, "the nodes to measure their copies", 12*time.Second, func() error { return nil })
	third.Leave(within)
	says("spare can't hold a copy of the data", "status")
	says("node spare needs", "node", "remove", third.Name)

	t.Log("With room, it has to wait until a second voter stops.")
	disk.Free()
	says("the cluster waits another", "status")
	second.Leave(within)
	waitVote(t, first, spare)
	says("kept", "sql", "shop", "SELECT v FROM t")

	t.Log("The former voter deletes its copy.")
	second.Restart()
	third.Restart()
	rig.Wait(t, "the deletion", within, func() error { return rig.Want("files", dataFilesOf(third), "") })

	t.Log("It takes the vote of a host that runs out of room.")
	disk.Leave(80 << 20)
	waitVote(t, first, third)
	second.Kill()
	says("kept", "sql", "shop", "SELECT v FROM t")
}
