package stories

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestDatabaseReturnsToAnEarlierMoment(t *testing.T) {
	t.Parallel()
	nodes := deployBoard(t, 3).Nodes()
	for _, n := range nodes {
		serves(t, n, "/api/store/"+n.Name, "200 stored")
	}
	before := time.Now()
	run(t, nodes[0], "sql", "board", "DELETE FROM posts")
	serves(t, nodes[1], "/api/posts", "200 []")
	run(t, nodes[1], "sql", "--restore", "board", "--to", before.Format(time.RFC3339Nano), "--yes")
	serves(t, nodes[2], "/api/posts", `["n1","n2","n3"]`)

	// The key is the last erased change, and app ls names the time that a restore accepts.
	run(t, nodes[0], "kv", "put", "board", "secret", "--value", "1")
	run(t, nodes[0], "app", "erase-history", "board", "--yes")
	run(t, nodes[0], "sql", "board", "DELETE FROM posts")
	rig.Wait(t, "the history to begin after the erased key", patience, func() error {
		s := awaitSafety(t, nodes[1], " ok none").History
		restore := func(to time.Time) error {
			return nodes[1].CLI("app", "restore", "board", "--plan", "--to", to.Format(time.RFC3339Nano)).Err()
		}
		return errors.Join(contains(s.Reason, "keys, blobs or files were erased"), restore(*s.Time),
			contains(fmt.Sprint(restore(s.Time.Add(-time.Millisecond))), "reaches back only"))
	})
}

// awaitSafety waits until the states of the only app's three answers end with a text.
func awaitSafety(t *testing.T, n *rig.Node, want string) (s api.Safety) {
	t.Helper()
	rig.Wait(t, "the safety of the app", patience, func() error {
		var apps []api.App
		if err := n.TryJSON(&apps, "app", "ls"); err != nil || len(apps) != 1 {
			return errors.Join(err, rig.Want("the number of apps", len(apps), 1))
		}
		s = apps[0].Safety
		if !strings.HasSuffix(s.Survives.State+" "+s.History.State+" "+s.Backup.State, want) {
			return fmt.Errorf("got %+v, want %q", s, want)
		}
		return nil
	})
	return s
}

func TestBlobsJobsAndWebSocketsWorkThroughAnyNode(t *testing.T) {
	t.Parallel()
	c := deployBoard(t, 3)
	serves(t, c.Any(), "/api/store/cat", "200 stored")
	for _, n := range c.Nodes() {
		serves(t, n, "/api/load/cat", "200 blob cat")
		serves(t, n, "/api/later/"+n.Name, "200 queued")
		conn, _, err := websocket.Dial(t.Context(), ingress(n)+"/api/echo", nil)
		must(t, err)
		must(t, conn.Write(t.Context(), websocket.MessageText, []byte(n.Name)))
		_, echo, err := conn.Read(t.Context())
		must(t, errors.Join(err, contains(string(echo), "echo "+n.Name), conn.CloseNow()))
	}
	serves(t, c.Any(), "/api/posts", `["cat","n1","n2","n3"]`)
}

func TestBackupBringsAnAppToANewHost(t *testing.T) {
	t.Parallel()
	old := deployBoard(t, 1).Any()
	hasCat(t, throughBackup(t, old, func() {
		serves(t, old, "/api/store/cat", "200 stored")
		awaitSafety(t, old, "no "+api.OK+" "+api.OK)
	}))
}

// throughBackup backs up a node and a later change, kills the node, and returns its successor.
func throughBackup(t *testing.T, old *rig.Node, change func()) *rig.Node {
	t.Helper()
	url := "file://" + t.TempDir()
	var started struct{ Key string }
	old.JSON(&started, "backup", "start", url)
	change()
	stored := time.Now()
	rig.Wait(t, "the backup", patience, func() error {
		var b api.Backup
		err := old.TryJSON(&b, "backup", "status")
		return errors.Join(err, rig.Want("that it has the change", b.GoodAt != nil && b.GoodAt.After(stored), true))
	})
	old.Kill()

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", url, "--backup-key", started.Key, "--join-token", "")
	return n
}

// hasCat checks the row, the blob and the key of /api/store/cat.
func hasCat(t *testing.T, n *rig.Node) {
	t.Helper()
	serves(t, n, "/api/posts", `"cat"`)
	serves(t, n, "/api/load/cat", "200 blob cat by Zoë, new key cat")
}
