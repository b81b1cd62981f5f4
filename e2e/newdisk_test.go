//go:build all

package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const strayAdvice = "empty its data dir, and start it with --join"

func newDisk(t *testing.T, n *rig.Node) {
	t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.DataDir); err != nil {
		t.Fatal(err)
	}
}

func waitStray(t *testing.T, n *rig.Node) {
	t.Helper()
	rig.Wait(t, n.Name+" to say that it belongs elsewhere", time.Minute, func() error {
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), strayAdvice) {
			return errors.Join(errors.New("/readyz has no advice"), err)
		}
		return rig.Want("the advice in the log", strings.Contains(n.Log(), strayAdvice), true)
	})
}

// The first host has no --join. It used to found an empty cluster, pass /readyz, and replace the
// nightly backup with an empty one.
func TestFirstHostWithANewDiskIsNotReady(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]rig.Product{"secure": product, "insecure": product.Insecure()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := p.Form(t, 3)
			waitVoters(t, c, 3)
			first, other := c.Nodes()[0], c.Nodes()[1]
			query(t, other, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (1)")
			rig.WaitReady(t, c.Nodes()...)
			newDisk(t, first)
			first.Restart()
			waitStray(t, first)
			wantWords(t, "status", fmt.Sprint(first.Status().Warnings), strayAdvice)
			backup := filepath.Join(t.TempDir(), "backup")
			mustRefuse(t, first, strayAdvice, "operator", "snapshot", "save", backup)
			if _, err := os.Stat(backup); err == nil {
				t.Error("there is a backup")
			}
			first.Kill()
			first.Restart()
			waitStray(t, first)

			newDisk(t, first)
			first.Start("--join", other.IP)
			rig.Wait(t, "the advice to work", time.Minute, first.Ready)
			rig.Wait(t, "the database", time.Minute, func() error { return first.CLI("sql", "shop", "SELECT 1").Err() })
			wantRows(t, first, "shop", "SELECT a FROM t", "[[1]]")
		})
	}
}

//test:long
//test:nightly
func TestEmptyClusterIsReadyWhenTheCallsEnd(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	first := c.Nodes()[0]
	newDisk(t, first)
	first.Restart()
	waitStray(t, first)
	c.Nodes()[1].Kill()
	rig.WaitReady(t, first)
}

// callAsForeignNode rejects a node's certificate, as the nodes of other clusters do.
func callAsForeignNode(t *testing.T, addr, serverName string) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if tls.Client(conn, &tls.Config{ServerName: serverName}).Handshake() == nil {
		t.Fatal("the certificate was accepted")
	}
	_, _ = io.Copy(io.Discard, conn) // until the node has dealt with the call
}

// restoreKey stores a key without an instance.
func restoreKey(t *testing.T, n *rig.Node) {
	t.Helper()
	conn, err := n.Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	keys := &pb.KeyRange{Bucket: &pb.Bucket{ProviderId: "kv", Name: "notes"}, Keys: []*pb.StoredKey{{Key: "a"}}, Last: true}
	rig.Wait(t, "a key to be stored", time.Minute, func() error {
		_, err := pb.NewDataServiceClient(conn).RestoreKeys(t.Context(), &pb.RestoreKeysRequest{Range: keys, BackupId: "1"})
		return err
	})
}

func TestOnlyNodesDisturbOnlyAnEmptyCluster(t *testing.T) {
	t.Parallel()
	for name, fill := range map[string]func(*testing.T, *rig.Node){
		"database": func(t *testing.T, n *rig.Node) { t.Helper(); query(t, n, "shop", "CREATE TABLE t(a)") },
		"key":      restoreKey,
		"secret":   func(_ *testing.T, n *rig.Node) { n.JSON(new(any), "secret", "set", "a", "1") },
		"token":    func(t *testing.T, n *rig.Node) { t.Helper(); createToken(t, n, "mia") },
		"instance": func(t *testing.T, n *rig.Node) { t.Helper(); n.Run(actor(t), "--", "forever") },
	} {
		t.Run(name, func(t *testing.T) {
			n := product.Form(t, 1).Any()
			rig.Wait(t, "the node to be ready", time.Minute, n.Ready)
			for _, addr := range []string{n.Gossip(), n.RPC()} {
				callAsForeignNode(t, addr, n.IP)        // a port scan
				callAsForeignNode(t, addr, "wasmatrix") // a user of another cluster
			}
			if err := n.Ready(); err != nil {
				t.Errorf("after calls of others than nodes: %v", err)
			}
			callAsForeignNode(t, n.Gossip(), "node")
			if n.Ready() == nil {
				t.Error("the empty cluster is ready")
			}
			fill(t, n)
			rig.Wait(t, "the cluster with data to be ready", 20*time.Second, n.Ready)
		})
	}
}
