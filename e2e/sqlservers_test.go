//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// One guest runs on the provider's node, and one on another. Each request gets a fresh guest.
func TestGuestsUseAnSQLServerThroughItsProvider(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]struct {
		start     func(sqlserver.T) *sqlserver.Server
		id, sleep string
	}{
		"postgres": {sqlserver.Postgres, "SELECT pg_backend_pid()", "SELECT pg_sleep(600), 'asleep'"},
		"mysql":    {sqlserver.MariaDB, "SELECT CONNECTION_ID()", "SELECT SLEEP(600), 'asleep'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, c := kind.start(t), product.New(t)
			near, far := c.Node("near"), c.Node("far")
			near.Start("--label", "at=near")
			far.Start("--label", "at=far", "--join", near.IP)
			c.WaitFormed(2)
			ca := filepath.Join(t.TempDir(), "ca.pem")
			if err := os.WriteFile(ca, []byte(server.CA), 0o600); err != nil {
				t.Fatal(err)
			}
			far.JSON(&provider{}, "provider", "start", "sql", "--id", "shop", "--backend", server.URL(sqlserver.Database),
				"--on", "at=near", "--set", "ca=@"+ca, "--set", "max_connections=1", "--set", "timeout=30s")
			waitProvider(t, far, "shop", "running")
			module := guest.C(t, filepath.Join("testdata", "sqlcaller.c"))
			for _, n := range c.Nodes() {
				n.Run("--name", n.Name, "--constraint", "at="+n.Name, "--http", "/"+n.Name,
					"--capability", "shop=sql:read,sql:write", module, "--", "shop")
				awaitSQL(t, n, "1", "SELECT 1")
			}

			wantSQL(t, near, "", "CREATE TABLE t (v int)")
			wantSQL(t, far, "1", "BEGIN", "INSERT INTO t VALUES (1)", "COMMIT", "SELECT count(*) FROM t")
			for _, n := range c.Nodes() { // they leave their transactions open
				wantSQL(t, n, "2", "BEGIN", "INSERT INTO t VALUES (2)", "SELECT count(*) FROM t")
			}
			id, err := lastSQL(t, near, kind.id)
			if err != nil {
				t.Fatal(err)
			}
			wantSQL(t, far, id, kind.id)

			server.Stop()
			for _, n := range c.Nodes() {
				wantSQL(t, n, "error -4: connect to "+name, "SELECT 1")
			}
			server.Start()
			for _, n := range c.Nodes() {
				wantSQL(t, n, "1", "SELECT count(*) FROM t")
			}

			far.JSON(&[]any{}, "capability", "revoke", "far", "shop=sql:write")
			wantSQL(t, far, "error -3", "DELETE FROM t")
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				_, _ = lastSQL(t, far, kind.sleep)
			}()
			awaitSleepers(t, server, "1")
			far.JSON(&[]any{}, "stop", "far")
			awaitSleepers(t, server, "0")
			<-ended

			shown := []string{near.Log(), far.Log()}
			for _, command := range []string{"provider ls", "provider inspect shop", "events"} {
				shown = append(shown, far.CLI(strings.Fields(command)...).Stdout)
			}
			if all := strings.Join(shown, "\n"); strings.Contains(all, sqlserver.Password) || !strings.Contains(all, "app:xxxxx@") {
				t.Errorf("the password isn't hidden:\n%s", all)
			}
		})
	}
}

// lastSQL has the guest on a node run statements, and returns the first error or the last answer.
func lastSQL(t *testing.T, n *rig.Node, statements ...string) (string, error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.IP+":8080/"+n.Name,
		strings.NewReader(strings.Join(statements, "\n")))
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d: %s: %w", resp.StatusCode, body, err)
	}
	var line string
	for line = range strings.Lines(string(body)) {
		if strings.HasPrefix(line, "error") {
			break
		}
	}
	return strings.TrimSpace(line), nil
}

// wantSQL checks an answer, or the beginning of an error.
func wantSQL(t *testing.T, n *rig.Node, want string, statements ...string) {
	t.Helper()
	got, err := lastSQL(t, n, statements...)
	matches := got == want || strings.HasPrefix(want, "error") && strings.Contains(got, want)
	if err != nil || !matches || strings.Contains(got, sqlserver.Password) {
		t.Fatalf("%q on %s: got %q, %v; want %q", statements, n.Name, got, err, want)
	}
}

func awaitSQL(t *testing.T, n *rig.Node, want string, statements ...string) {
	t.Helper()
	rig.Wait(t, "the guest on "+n.Name, time.Minute, func() error {
		got, err := lastSQL(t, n, statements...)
		if err != nil {
			return err
		}
		return rig.Want("answer", got, want)
	})
}

func awaitSleepers(t *testing.T, server *sqlserver.Server, want string) {
	t.Helper()
	query := "SELECT count(*) FROM information_schema.processlist WHERE user = 'app' AND info LIKE '%asleep%'"
	if server.Scheme == "postgres" {
		query = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND state = 'active' AND query LIKE '%asleep%'"
	}
	rig.Wait(t, "statements on the server", time.Minute, func() error { return rig.Want("statements", server.Admin(query), want) })
}
