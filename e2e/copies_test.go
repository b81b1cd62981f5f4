//go:build all

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// copiesWithin is how long copies may take to become current on a busy machine.
const copiesWithin = time.Minute

// withData forms a cluster in which all three groups have data, on all hosts.
func withData(t *testing.T, hosts int) *rig.Cluster {
	t.Helper()
	return addData(t, product.Form(t, hosts))
}

func addData(t *testing.T, c *rig.Cluster) *rig.Cluster {
	t.Helper()
	query(t, c.Any(), "shop", "CREATE TABLE t(a); INSERT INTO t VALUES ('first')")
	stores(t, c.Any(), "set first 1", "set first = 1")
	waitCopies(t, c.Any(), min(len(c.Nodes()), 3))
	return c
}

// waitCopies waits until all three groups have so many good copies.
func waitCopies(t *testing.T, via *rig.Node, want int) (status rig.Status) {
	t.Helper()
	rig.Wait(t, fmt.Sprint(want, " copies"), copiesWithin, func() (err error) {
		if status, err = via.TryStatus(); err != nil || len(status.Copies) != 3 {
			return errors.Join(err, fmt.Errorf("the copies are %+v", status.Copies))
		}
		for _, c := range status.Copies {
			err = errors.Join(err, rig.Want(fmt.Sprintf("%+v", c), len(c.Good), want))
		}
		return err
	})
	return status
}

// waitReplicas waits until all nodes vote in the only group of data in use, and have a copy.
func waitReplicas(t *testing.T, c *rig.Cluster, group string) {
	t.Helper()
	waitLoggedTimes(t, c, "becomes a voter", len(c.Nodes())-1)
	for _, n := range c.Nodes() {
		rig.Wait(t, "the copy of "+n.Name, time.Minute, func() error {
			applied, err := n.Metric("wasmatrix_" + group + "_replica_applied_index")
			return errors.Join(err, rig.Want("has applied changes", applied > 0, true))
		})
	}
}

// waitLoggedTimes waits until the logs of all nodes together have a text so often.
func waitLoggedTimes(t *testing.T, c *rig.Cluster, text string, times int) {
	t.Helper()
	rig.Wait(t, "the log: "+text, time.Minute, func() error {
		got := 0
		for _, n := range c.Nodes() {
			got += strings.Count(n.Log(), text)
		}
		return rig.Want("logged often enough", got >= times, true)
	})
}

// waitRows waits until the table of withData has these rows.
func waitRows(t *testing.T, via *rig.Node, want string) {
	t.Helper()
	rig.Wait(t, "the rows", copiesWithin, func() error {
		r := via.CLI("sql", "--timeout", "5s", "shop", "SELECT group_concat(a, '+') FROM t")
		if r.Code == 0 && !strings.Contains(r.Stdout, want) {
			t.Fatalf("the rows are %q, want %q", r.Stdout, want)
		}
		return r.Err()
	})
}

func remove(t *testing.T, n *rig.Node, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(n.DataDir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// overwrite changes the first byte of a text, wherever a file has it.
func overwrite(t *testing.T, path, text string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(raw, []byte(text)) {
		t.Fatalf("%s lacks %q: %v", path, text, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	for at := 0; at < len(raw) && err == nil; at++ {
		if bytes.HasPrefix(raw[at:], []byte(text)) {
			_, err = f.WriteAt([]byte("#"), int64(at))
		}
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// damageLogs changes an entry in each of the three logs of a node.
func damageLogs(t *testing.T, n *rig.Node) {
	t.Helper()
	n.Pause() // a write would move the entry to another page
	defer n.Continue()
	for pattern, text := range map[string]string{
		"raft.db": "kv.replicas", "keys/group-*/raft.db": "first", "databases/group-*/log/*.log": n.IP,
	} {
		files, err := filepath.Glob(filepath.Join(n.DataDir, pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v, %v", pattern, files, err)
		}
		overwrite(t, files[0], text)
	}
}

// While one of three hosts was down, the cluster shrank to one voter. Its disk then took everything
// since with it, and a revoked token worked again.
func TestNothingIsLostIfADiskDiesWhileAHostIsDown(t *testing.T) {
	t.Parallel()
	c := withData(t, 3)
	leaked := createToken(t, c.Any(), "leaked")
	leader, away, third := c.Leader(), c.Followers()[0], c.Followers()[1]
	away.Leave(copiesWithin)
	status := waitCopies(t, third, 2)
	if len(status.Voters) != 3 || status.Copies[2].Lacking[0].Node != away.Name {
		t.Errorf("status: %+v", status)
	}
	query(t, third, "shop", "INSERT INTO t VALUES ('second')")
	stores(t, third, "set second 2", "set second = 2")
	third.JSON(&struct{}{}, "token", "revoke", "leaked")

	leader.Kill()
	rig.Wait(t, "an error that names both hosts", copiesWithin, func() error {
		r := third.CLI("token", "revoke", "--timeout", "1s", "unknown")
		for _, want := range []string{away.Name, leader.Name, "node remove", "--min-voters 1"} {
			if !strings.Contains(r.Stderr, want) {
				return fmt.Errorf("%q lacks %q", r.Stderr, want)
			}
		}
		return nil
	})
	away.Restart()
	rig.WaitReady(t, away)
	waitRows(t, away, "first+second")
	stores(t, away, "get second", "get second = 2")
	if r := away.CLIAs(leaked, "ps"); r.Code == 0 {
		t.Error("the revoked token works")
	}
}

// The last host to stop had all instances, and only its own journal knew them.
func TestTwoOfThreeServeAfterAllHaveStopped(t *testing.T) {
	t.Parallel()
	c := withData(t, 3)
	id := c.Any().Run("--restart", "always", actor(t), "--", "forever")[0].InstanceID
	for _, n := range c.Nodes() {
		n.Leave(copiesWithin)
	}
	first, second := c.Nodes()[0], c.Nodes()[1]
	first.Restart()
	second.Restart()
	waitRows(t, first, "first")
	rig.Wait(t, "the instance", copiesWithin, func() error {
		all, err := first.TryPS()
		runs := slices.ContainsFunc(all, func(i rig.Instance) bool { return i.InstanceID == id && i.Status == "running" })
		return errors.Join(err, rig.Want(fmt.Sprint(all), runs, true))
	})
}

// The founder of a group founded it again, empty, when its directory was deleted.
func TestVoterWithoutItsDataWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	c := withData(t, 3)
	founder, away := c.Leader(), c.Followers()[0]
	away.Kill()
	waitRows(t, founder, "first")
	query(t, founder, "shop", "INSERT INTO t VALUES ('second')")
	founder.Kill()
	remove(t, founder, "databases", "keys")
	founder.Restart()
	rig.Wait(t, "the node to say what it lacks", copiesWithin, func() error {
		_, body, err := founder.Get("/readyz")
		return errors.Join(err, rig.Want(body, strings.Contains(body, "getting a new copy"), true))
	})
	if r := founder.CLI("sql", "--timeout", "2s", "shop", "CREATE TABLE IF NOT EXISTS t(a)"); r.Code == 0 {
		t.Error("a write was acknowledged")
	}
	rig.Wait(t, "a warning", copiesWithin, func() error {
		status, err := founder.TryStatus()
		all := fmt.Sprint(status.Warnings)
		return errors.Join(err, rig.Want(all, strings.Contains(all, "the databases are unavailable"), true))
	})
	away.Restart()
	rig.WaitReady(t, founder, away)
	waitCopies(t, founder, 3)
	waitRows(t, founder, "first+second")
	stores(t, founder, "get first", "get first = 1")
	waitEvents(t, founder, map[string]string{"data.damaged": founder.Name, "data.healed": founder.Name})
}

func TestVerifyFindsAndHealsDamageInAllLogs(t *testing.T) {
	t.Parallel()
	c := withData(t, 3)
	n := c.Leader()
	if r := n.CLI("operator", "verify"); r.Code != 0 {
		t.Fatal(r.Err(), r.Stdout)
	}
	damageLogs(t, n)
	if r := c.Followers()[0].CLI("operator", "verify"); r.Code != 1 || !strings.Contains(r.Stderr, " of 9 copies") {
		t.Errorf("exit code %d: %s%s", r.Code, r.Stdout, r.Stderr)
	}
	// The node may have come across the damage in one log, and healed it before the command.
	rig.Wait(t, "three healed copies", copiesWithin, func() error {
		healed := map[string]bool{}
		for _, e := range n.Events() {
			if e.Type == "data.healed" {
				healed[e.Details["group"]] = true
			}
		}
		return rig.Want(fmt.Sprint(healed), len(healed), 3)
	})
	rig.WaitReady(t, n)
	if r := n.CLI("operator", "verify"); r.Code != 0 {
		t.Error(r.Err(), r.Stdout)
	}
	c.Followers()[0].Kill()
	waitRows(t, c.Any(), "first")
}

func TestSingleNodeRewritesDamagedLogs(t *testing.T) {
	t.Parallel()
	n := withData(t, 1).Any()
	damageLogs(t, n)
	if r := n.CLI("operator", "verify"); r.Code != 1 {
		t.Errorf("exit code %d: %s", r.Code, r.Stdout)
	}
	rig.Wait(t, "the damage to go", copiesWithin, func() error { return n.CLI("operator", "verify").Err() })
	n.Kill()
	n.Restart()
	waitRows(t, n, "first")
	stores(t, n, "get first", "get first = 1")
}

func TestSingleNodeStartsAGroupEmptyOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n := withData(t, 1).Any()
	n.Kill()
	files, _ := filepath.Glob(filepath.Join(n.DataDir, "databases/group-*/log/*.log"))
	overwrite(t, files[0], n.IP)
	n.Restart()
	rig.Wait(t, "advice", copiesWithin, func() error {
		r := n.CLI("sql", "--timeout", "1s", "shop", "SELECT 1")
		return rig.Want(r.Stderr, strings.Contains(r.Stderr, "operator recover"), true)
	})
	stores(t, n, "get first", "get first = 1")
	if r := n.CLI("operator", "recover", "--yes"); r.Code != 0 || !strings.Contains(r.Stdout, "everything") {
		t.Fatal(r.Err(), r.Stdout)
	}
	wantRows(t, n, "shop", "SELECT count(*) FROM sqlite_schema", "[[0]]")
	if _, err := os.Stat(files[0]); err != nil {
		t.Errorf("the damaged copy is gone: %v", err)
	}
}

func TestStandbyHasEverythingAfterTheVoterIsLost(t *testing.T) {
	t.Parallel()
	c := withData(t, 2)
	voter, standby := c.Leader(), c.Followers()[0]
	token := createToken(t, voter, "kept")
	query(t, voter, "shop", "INSERT INTO t VALUES ('second')")
	rig.Wait(t, "the standby to have the row", copiesWithin, func() error {
		_, ours, err := standby.Get("/metrics")
		_, theirs, err2 := voter.Get("/metrics")
		applied := regexp.MustCompile(`(?m)^wasmatrix_sql_replica_applied_index .*`)
		return errors.Join(err, err2, rig.Want("the index", applied.FindString(ours), applied.FindString(theirs)))
	})

	// Only the databases are lost.
	if status := waitCopies(t, voter, 2); !strings.Contains(fmt.Sprint(status.Warnings), "is the only voter") {
		t.Errorf("the warnings are %q", status.Warnings)
	}
	voter.Kill()
	remove(t, voter, "databases")
	voter.Restart()
	rig.Wait(t, "a preview", copiesWithin, func() error {
		r := standby.CLI("operator", "recover")
		return rig.Want(r.Stdout+r.Stderr, strings.Contains(r.Stdout, `"node": "`+standby.Name), true)
	})
	if r := standby.CLI("operator", "recover", "--yes"); r.Code != 0 || strings.Contains(r.Stdout, "metadata") {
		t.Fatal(r.Err(), r.Stdout)
	}
	waitRows(t, voter, "first+second")
	waitCopies(t, voter, 2)

	voter.Kill()
	rig.Wait(t, "a new quorum", copiesWithin, func() error { return standby.CLI("operator", "recover", "--yes").Err() })
	waitRows(t, standby, "first+second")
	stores(t, standby, "get first", "get first = 1")
	if r := standby.CLIAs(token, "ps"); r.Code != 0 {
		t.Error(r.Err())
	}
}

// A bug or a flipped bit in memory could store a wrong entry with a right checksum.
func TestVoterWhoseMetadataDiffersGetsANewCopy(t *testing.T) {
	t.Parallel()
	c := withData(t, 3)
	createToken(t, c.Any(), "spelled-right")
	waitCopies(t, c.Any(), 3)
	odd := c.Followers()[0]
	rig.Wait(t, "the token to reach "+odd.Name, copiesWithin, func() error {
		raw, err := os.ReadFile(filepath.Join(odd.DataDir, "raft.db"))
		return errors.Join(err, rig.Want("it is in the log", bytes.Contains(raw, []byte("spelled-right")), true))
	})
	odd.Kill()
	forgeEntries(t, filepath.Join(odd.DataDir, "raft.db"), "spelled-right", "spelled-wrong")
	odd.Restart()
	rig.Wait(t, "verify to find the difference", copiesWithin, func() error {
		r := c.Leader().CLI("operator", "verify")
		return rig.Want(r.Stdout, strings.Contains(r.Stdout, "differs from that of most voters"), true)
	})
	rig.Wait(t, "equal copies", copiesWithin, func() error { return odd.CLI("operator", "verify").Err() })
	waitEvents(t, c.Leader(), map[string]string{"data.damaged": odd.Name, "data.healed": odd.Name})
}

// forgeEntries replaces a text in the entries of a log, and corrects their checksums.
func forgeEntries(t *testing.T, path, text, by string) {
	t.Helper()
	log, err := raftlink.Open(raftboltdb.Options{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	last, err := log.LastIndex()
	for index := uint64(1); index <= last && err == nil; index++ {
		var entry raft.Log
		if err = log.GetLog(index, &entry); err == nil && bytes.Contains(entry.Data, []byte(text)) {
			entry.Data = bytes.ReplaceAll(entry.Data, []byte(text), []byte(by))
			err = log.StoreLog(&entry)
		}
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}
