//go:build all

package e2e

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

//test:nightly
func TestGuestThatEndsNodesStopsMoving(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1, "--voters", "5")
	c.ExpectCrashes()
	first := c.Any()
	i := first.Run("--name", "deadly", "--restart", "always", actor(t), "--", "forever")[0]
	makeDeadly(t, first)
	for _, name := range []string{"b", "c", "d", "e"} {
		n := c.Node(name)
		cache := os.DirFS(filepath.Join(first.DataDir, "compiled"))
		if err := errors.Join(os.MkdirAll(n.DataDir, 0o700), os.CopyFS(filepath.Join(n.DataDir, "compiled"), cache)); err != nil {
			t.Fatal(err)
		}
		n.Start("--join", first.Gossip())
	}
	c.WaitFormed(5)
	waitVoters(t, c, 5)
	rig.Wait(t, "all nodes to have the module", 2*time.Minute, func() error {
		return rig.Want("other nodes with it", len(first.Inspect("deadly").ReadyNodes), 4)
	})
	first.Kill()
	rig.Wait(t, "the instance to end two more nodes, and to wait", 6*movedWithin, func() error {
		return errors.Join(hasInstance(c, i, "restarting", suspected+first.Name+", "), hasInstance(c, i, "restarting", untilBack))
	})
	rig.Hold(t, "two nodes survive", 3*time.Second, func() error { return rig.Want("nodes", len(c.Running()), 2) })
	if said := c.Any().CLI("status"); !strings.Contains(said.Stdout+said.Stderr, "an instance of deadly waits: "+suspected) {
		t.Errorf("status doesn't warn: %+v", said)
	}
}

const suspected, untilBack = "its guest may be what ended the nodes ", "doesn't move until one of them is back"

// After its second loss, an instance waited for a minute, although three healthy voters were left.
//
//test:long
//test:nightly
func TestSuspectedInstanceMovesWhenANodeIsSpareBackOrRemoved(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 5)
	waitVoters(t, c, 3)
	i := c.Any().Run("--restart", "always", actor(t), "--", "forever")[0]
	rig.Wait(t, "other nodes to have the module", 2*time.Minute, func() error {
		return rig.Want("other nodes with it, up to two", min(2, len(c.Any().Inspect(i.InstanceID).ReadyNodes)), 2)
	})
	kill := func() *rig.Node {
		waitVoters(t, c, 3)
		n := c.Get(i.NodeName)
		n.Kill()
		return n
	}
	moves := func() error {
		all, err := c.Any().TryPS()
		if err != nil || len(all) != 1 || all[0].Status != "running" || all[0].Generation == i.Generation {
			return errors.Join(err, fmt.Errorf("the instances are %+v", all))
		}
		i = all[0]
		return nil
	}
	waits := func() error { return hasInstance(c, i, "restarting", untilBack) }

	first := kill()
	rig.Wait(t, "the instance to move", 2*movedWithin, moves)
	second := kill()
	rig.Wait(t, "the instance to move to a spare node", 2*movedWithin, moves)
	third := kill()
	rig.Wait(t, "the instance to wait", 2*movedWithin, waits)
	first.Restart()
	rig.Wait(t, "the instance to move after a node's return", 2*movedWithin, moves)
	c.WaitFormed(3)
	kill()
	rig.Wait(t, "the instance to wait again", 2*movedWithin, waits)
	for _, n := range []*rig.Node{second, third} {
		if err := c.Any().CLI("node", "remove", n.Name).Err(); err != nil {
			t.Fatal(err)
		}
	}
	rig.Wait(t, "the instance to move after the removals", 2*movedWithin, moves)
}

// systemd restarts a node before its instances move.
func TestRestartedNodeGivesUpTheGuestThatCrashesIt(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	c.ExpectCrashes()
	n := c.Any()
	args := []string{"--name", "deadly", "--restart", "always", actor(t), "--", "forever"}
	deadly := n.Run(args...)[0]
	makeDeadly(t, n)
	neighbor := n.Run("--name", "neighbor", "--restart", "always", otherActor(t), "--", "forever")[0]
	n.Kill()
	for range 2 {
		n.Restart()
		n.WaitExit(time.Minute)
	}
	n.Restart()
	const reason = "its guest has crashed this node 2 times"
	rig.Wait(t, "only the neighbor to run", time.Minute, func() error {
		return errors.Join(hasInstance(c, deadly, "crashed", reason), hasInstance(c, neighbor, "running", ""))
	})
	if _, err := n.TryRun(args...); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("starting it again: %v", err)
	}
}

func TestDamagedCompiledCodeHeals(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	i := n.Run("--restart", "always", actor(t), "--", "forever")[0]
	for _, kind := range []string{"wazero-*", "metered-*"} {
		n.Kill()
		path, content := compiledFile(t, n, kind)
		clear(content[24:200]) // in machine code, the addresses of functions
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		n.Restart()
		rig.Wait(t, "the instance to run", time.Minute, func() error { return hasInstance(c, i, "running", "") })
		if _, now := compiledFile(t, n, kind); bytes.Equal(now, content) || !strings.Contains(n.Log(), path) {
			t.Errorf("%s was not replaced, or the log doesn't say so", path)
		}
	}
}

// hasInstance returns an error unless an instance has a status, and a text in its last error.
func hasInstance(c *rig.Cluster, i rig.Instance, status, text string) error {
	all, err := c.Any().TryPS("-a")
	if now := byID(all)[i.InstanceID]; err == nil && (now.Status != status || !strings.Contains(now.LastError, text)) {
		return fmt.Errorf("%s is %q on %q: %s", i.Name, now.Status, now.NodeName, now.LastError)
	}
	return err
}

// otherActor returns the actor as a module with another hash and code of its own.
func otherActor(t *testing.T) string {
	t.Helper()
	module, err := os.ReadFile(actor(t))
	path := filepath.Join(t.TempDir(), "other.wasm")
	if err := errors.Join(err, os.WriteFile(path, append(module, 0, 3, 1, 'x', 0), 0o600)); err != nil { // a custom section
		t.Fatal(err)
	}
	return path
}

// makeDeadly replaces the machine code of a node's only module by illegal instructions, as if the
// compiler had a defect. It takes effect when the node next loads that code.
func makeDeadly(t *testing.T, n *rig.Node) {
	t.Helper()
	path, content := compiledFile(t, n, "wazero-*")
	// wazero's format: 6 bytes, its version, the addresses of functions, the code, and its
	// checksum.
	rest := content[7+content[6]:]
	rest = rest[4+8*binary.LittleEndian.Uint32(rest):]
	code := rest[8:][:binary.LittleEndian.Uint64(rest)]
	copy(code, bytes.Repeat([]byte{0xff}, len(code)))
	binary.LittleEndian.PutUint32(rest[8+len(code):], crc32.Checksum(code, crc32.MakeTable(crc32.Castagnoli)))

	key, err := hex.DecodeString(filepath.Base(path))
	content = content[:len(content)-crc32.Size]
	content = binary.BigEndian.AppendUint32(content, crc32.ChecksumIEEE(slices.Concat(key, content)))
	if err := errors.Join(err, os.WriteFile(path, content, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// compiledFile returns the only file of a kind in a node's cache.
func compiledFile(t *testing.T, n *rig.Node, kind string) (path string, content []byte) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(n.DataDir, "compiled", kind, strings.Repeat("?", 64)))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s has the files %v, %v", n.Name, found, err)
	}
	if content, err = os.ReadFile(found[0]); err != nil {
		t.Fatal(err)
	}
	return found[0], content
}
