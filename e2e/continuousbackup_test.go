//go:build all

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// useStorage gives the nodes and commands of a cluster the variables for a server.
func useStorage(c *rig.Cluster, s *storetest.Server) {
	c.Setenv("AWS_ENDPOINT_URL_S3="+s.Storage.GetEndpoint(), "AWS_REGION="+s.Storage.GetRegion(),
		"AWS_ACCESS_KEY_ID="+s.Storage.GetAccessKeyId(), "AWS_SECRET_ACCESS_KEY="+s.Storage.GetSecretAccessKey())
}

// startBackup starts a backup, and returns its own URL and its key.
func startBackup(n *rig.Node, url string) (own, key string) {
	var started struct {
		api.Backup

		Key string
	}
	n.JSON(&started, "backup", "start", "--timeout", "1m", url)
	return started.OwnURL, started.Key
}

// waitGood waits until the backup has all that was committed before a time, and returns its status.
func waitGood(t *testing.T, n *rig.Node, after time.Time) (b api.Backup) {
	t.Helper()
	rig.Wait(t, "a good backup", time.Minute, func() error {
		if err := n.TryJSON(&b, "backup", "status"); err != nil || b.GoodAt == nil || b.GoodAt.Before(after) {
			return errors.Join(err, fmt.Errorf("the backup is %+v", b))
		}
		return nil
	})
	return b
}

const noBackup = "none, but the cluster has data"

func waitNoBackup(t *testing.T, c *rig.Cluster) {
	t.Helper()
	rig.Wait(t, "the status", time.Minute, func() error {
		var s api.Status
		err := c.Any().TryJSON(&s, "status")
		return errors.Join(err, rig.Want("the backup", s.Backup.Text(), noBackup))
	})
	waitMetrics(t, c.Leader(), map[string]float64{"wasmatrix_backup_missing": 1})
}

// verifies runs backup verify, and returns how many databases it has compared. It waits only for a
// backup that is behind, as after an election.
func verifies(t *testing.T, n *rig.Node, args ...string) int {
	t.Helper()
	var result struct{ Compared int }
	rig.Wait(t, "backup verify", time.Minute, func() error {
		err := n.TryJSON(&result, append([]string{"backup", "verify"}, args...)...)
		if err != nil && !strings.Contains(err.Error(), "the latest changes") {
			t.Fatal(err)
		}
		return err
	})
	return result.Compared
}

// order is a request to the guest orders.c. Its number is its index.
type order struct{ sent, acknowledged time.Time }

// placeOrders sends orders to a node until the returned function is called.
func placeOrders(t *testing.T, n *rig.Node) (stop func() []order) {
	t.Helper()
	var (
		all    []order
		done   atomic.Bool
		client sync.WaitGroup
	)
	client.Go(func() {
		for pace := time.Tick(10 * time.Millisecond); !done.Load(); <-pace {
			o := order{sent: time.Now()}
			if answerHas(n, fmt.Sprint("/order?", len(all)), "200 stored") == nil {
				o.acknowledged = time.Now()
			}
			all = append(all, o)
		}
	})
	stop = func() []order { done.Store(true); client.Wait(); return all }
	t.Cleanup(func() { stop() })
	return stop
}

// wantOrders checks that a cluster has the orders that were acknowledged before one time, and none
// that was sent after another.
func wantOrders(t *testing.T, n *rig.Node, all []order, before, after time.Time) {
	t.Helper()
	var rows [][]int
	if err := json.Unmarshal([]byte(query(t, n, "shop", "SELECT number FROM orders")), &rows); err != nil {
		t.Fatal(err)
	}
	has, needed := map[int]bool{}, 0
	for _, row := range rows {
		has[row[0]] = true
	}
	for number, o := range all {
		need := !o.acknowledged.IsZero() && o.acknowledged.Before(before)
		if need && !has[number] || o.sent.After(after) && has[number] {
			t.Fatalf("between %s and %s, order %d (%+v) is there: %v", before, after, number, o, has[number])
		} else if need {
			needed++
		}
	}
	if t.Logf("%d of %d orders are there, and %d had to be", len(has), len(all), needed); needed == 0 {
		t.Error("no order was acknowledged in time")
	}
}

// documentedRestore returns the flags of the commands in the manual that restore a backup.
func documentedRestore(t *testing.T, placeholders ...string) (first, others []string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "docs", "reference", "continuous-backups.md"))
	commands := regexp.MustCompile(`(?m)^sudo .*wasmatrix agent --bind \S+ ([^#\n]*)`).FindAllStringSubmatch(string(page), -1)
	if err != nil || len(commands) != 2 {
		t.Fatalf("the manual has the commands %q: %v", commands, err)
	}
	fill := strings.NewReplacer(placeholders...).Replace
	return strings.Fields(fill(commands[0][1])), strings.Fields(fill(commands[1][1]))
}

//test:s3
func TestBackupBringsAnAppUnderLoadToNewHosts(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	old := product.Form(t, 3)
	useStorage(old, server)
	waitVoters(t, old, 3)
	via := old.Followers()[0]
	query(t, via, "shop", "CREATE TABLE orders(number, details)")
	stores(t, via, "set a 1", "set a = 1")
	orders := fmt.Sprintf("orders: {module: %q, http: /order, count: 3, capability: {sql: [sql:read, sql:write]}}",
		guest.C(t, filepath.Join("testdata", "orders.c")))
	deployWithPage(t, via, "shop", "first", orders)
	var join struct{ Token string }
	via.JSON(&join, "join-token")
	waitNoBackup(t, old)
	if code, page, err := via.Get("/"); err != nil || !strings.Contains(page, noBackup) {
		t.Errorf("the status page says nothing about the backup: status %d, %v", code, err)
	}

	_, key := startBackup(via, server.Storage.GetUrl())
	if compared := verifies(t, via, "--backup-key", key); compared != 1 {
		t.Errorf("verify has compared %d databases", compared)
	}
	waitMetrics(t, old.Leader(), map[string]float64{"wasmatrix_backup_missing": 0})
	stop := placeOrders(t, via)
	rig.Wait(t, "orders", time.Minute, func() error {
		return rig.Want("enough", query(t, via, "shop", "SELECT count(*) > 20 FROM orders"), "[[1]]")
	})
	earlier := time.Now()
	deployWithPage(t, via, "shop", "second", orders)
	stores(t, via, "set a 2", "set a = 2")
	if leader := old.Leader(); leader != via {
		leader.Kill()
	}
	query(t, via, "shop", "SELECT 1")
	good := waitGood(t, via, time.Now())
	for _, n := range old.Running() {
		n.Kill()
	}
	placed := stop()
	for _, n := range old.Nodes() {
		if log := n.Log(); strings.Contains(log, key) || strings.Contains(log, server.Storage.GetSecretAccessKey()) {
			t.Errorf("%s logs the key or the credentials", n.Name)
		}
	}

	c, keyFile := product.New(t), filepath.Join(t.TempDir(), "backup.key")
	if err := os.WriteFile(keyFile, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	useStorage(c, server)
	first := c.Node("new1")
	restore, others := documentedRestore(t, "s3://BUCKET/PREFIX", server.Storage.GetUrl(), "backup.key", keyFile,
		"10.0.1.5", first.IP, "@token.txt", join.Token)
	restore = append(restore, "--join-token", "")
	first.Start(restore...)
	c.Node("new2").Start(others...)
	c.Node("new3").Start(others...)
	c.WaitFormed(3)
	via = c.Get("new3")
	waitServes(t, via, "/shop/page", "second")
	waitServes(t, via, "/order?-1", "stored")
	wantOrders(t, via, placed, *good.GoodAt, time.Now())
	stores(t, via, "get a", "get a = 2")
	waitNoBackup(t, c)
	if own, _ := startBackup(via, server.Storage.GetUrl()); own == good.OwnURL {
		t.Error("the restored cluster writes to the directory of the old one")
	}

	back := product.New(t)
	useStorage(back, server)
	n := back.Node("back")
	n.Start(append(restore, "--bootstrap-to", earlier.Format(time.RFC3339Nano))...)
	waitServes(t, n, "/shop/page", "first")
	wantOrders(t, n, placed, earlier, earlier)
	stores(t, n, "get a", "get a = 1")
}

//test:s3
func TestAppsDontWaitForAFailingStorage(t *testing.T) {
	t.Parallel()
	server, c := storetest.Start(t), product.Form(t, 1)
	useStorage(c, server)
	n, url := c.Any(), server.Storage.GetUrl()
	server.Break(storetest.Refuse)
	mustRefuse(t, n, "check the credentials", "backup", "start", url)
	server.Mend()
	_, key := startBackup(n, url)
	verifies(t, n, "--backup-key", key) // before the cluster has databases
	query(t, n, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES (1)")
	verifies(t, n, "--backup-key", key)
	early := time.Now().Format(time.RFC3339Nano)

	server.Break(storetest.Full)
	query(t, n, "shop", "INSERT INTO t VALUES (2)")
	mustRefuse(t, n, "QuotaExceeded", "backup", "verify", "--backup-key", key)
	server.Mend()
	if _, again := startBackup(n, url); again != "" || verifies(t, n, "--backup-key", key) != 1 {
		t.Error("new credentials have brought a new key, or the backup has not caught up")
	}

	var hangs atomic.Bool
	server.Break(func(w http.ResponseWriter, r *http.Request, s http.Handler) {
		hangs.Store(true)
		storetest.Hang(w, r, s)
	})
	query(t, n, "shop", "INSERT INTO t VALUES (3)")
	mustRefuse(t, n, "", "backup", "verify", "--timeout", "1s", "--backup-key", key)
	rig.Wait(t, "a hanging request", time.Minute, func() error { return rig.Want("one", hangs.Load(), true) })
	wantRows(t, n, "shop", "INSERT INTO t VALUES (4); SELECT count(*) FROM t", "[[4]]")
	rig.Wait(t, "a question", time.Minute, func() error {
		said := fmt.Sprint(n.TryJSON(new(any), "backup", "stop", "--timeout", "1s"))
		return rig.Want(said, strings.Contains(said, "may lack the latest changes"), true)
	})
	rig.Wait(t, "the stop", time.Minute, func() error { return n.TryJSON(new(any), "backup", "stop", "--yes", "--timeout", "1s") })
	waitNoBackup(t, c)
	server.Mend()
	n.JSON(new(any), "operator", "snapshot", "restore", "--overwrite", "--backup-key", key, url)
	wantRows(t, n, "shop", "SELECT a FROM t", "[[1],[2]]")
	n.JSON(new(any), "sql", "--restore", "--from", url, "--backup-key", key, "--to", early, "--as", "early", "shop")
	wantRows(t, n, "early", "SELECT a FROM t", "[[1]]")
	mustRefuse(t, n, "it didn't exist at that time", "sql", "--restore", "--from", url, "--backup-key", key, "early")
}

// filesIn returns the names and sizes of the files below a URL.
func filesIn(t *testing.T, url string) (all []string) {
	t.Helper()
	if err := filepath.Walk(strings.TrimPrefix(url, "file://"), func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			all = append(all, fmt.Sprint(path, " ", info.Size(), " ", info.ModTime()))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestCopyOfAClusterBeginsABackupOfItsOwn(t *testing.T) {
	t.Parallel()
	c, url := product.Form(t, 1), "file://"+t.TempDir()
	n := c.Any()
	query(t, n, "shop", "CREATE TABLE t(a); INSERT INTO t VALUES ('both')")
	mustRefuse(t, n, "would be lost with it", "backup", "start", "file://"+n.DataDir+"/backup")
	own, key := startBackup(n, url)
	verifies(t, n, "--backup-key", key)
	n.Kill()
	copied := product.New(t).Node(n.Name)
	if out, err := exec.Command("cp", "-a", n.DataDir, copied.DataDir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.Restart()
	query(t, n, "shop", "INSERT INTO t VALUES ('original')")
	verifies(t, n, "--backup-key", key)
	n.Kill() // so that only the copy could change its files
	before := filesIn(t, own)

	copied.Start()
	query(t, copied, "shop", "INSERT INTO t VALUES ('copy')")
	verifies(t, copied, "--backup-key", key)
	moved := waitGood(t, copied, time.Time{}).OwnURL
	if after := filesIn(t, own); moved == own || fmt.Sprint(before) != fmt.Sprint(after) {
		t.Errorf("the copy writes to %s, and has changed %q to %q", moved, before, after)
	}
	inspects(t, 1, "has several backups for this key", "--backup-key", key, url)
	copied.JSON(new(any), "operator", "snapshot", "restore", "--overwrite", "--backup-key", key, own)
	wantRows(t, copied, "shop", "SELECT a FROM t", `[["both"],["original"]]`)
	if status := waitGood(t, copied, time.Time{}); status.OwnURL != moved {
		t.Errorf("the restore has changed the backup to %+v", status)
	}
}

// wantProblems checks that backup verify fails with texts, and returns its output.
func wantProblems(t *testing.T, n *rig.Node, key string, texts ...string) string {
	t.Helper()
	r := n.CLI("backup", "verify", "--backup-key", key)
	for _, text := range texts {
		if r.Code != 1 || !strings.Contains(r.Stderr, text) {
			t.Errorf("backup verify doesn't fail with %q: %+v", text, r)
		}
	}
	return r.Stdout
}

func TestVerifyNamesWhatIsWrongAndChecksTheRest(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	for _, name := range []string{"bank", "shop"} {
		query(t, n, name, "CREATE TABLE t(a); INSERT INTO t VALUES ('row of "+name+"')")
	}
	deployWithPage(t, n, "site", "page")
	own, key := startBackup(n, "file://"+t.TempDir())
	verifies(t, n, "--backup-key", key)
	query(t, n, "shop", "INSERT INTO t VALUES ('lost')")
	query(t, n, "blog", "CREATE TABLE t(a)")
	verifies(t, n, "--backup-key", key)
	dir := strings.TrimPrefix(own, "file://")
	modules, _ := filepath.Glob(dir + "/modules/*")
	if len(modules) != 1 || os.Truncate(modules[0], 300) != nil || os.RemoveAll(dir+"/log") != nil {
		t.Fatalf("can't damage the backup with the modules %q", modules)
	}
	if out := wantProblems(t, n, key, "damaged or cut off", "the storage has lost them", "sql/shop (it differs from the cluster's)",
		"sql/blog (the backup lacks it)"); !strings.Contains(out, `"compared": 1`) {
		t.Errorf("the sound database was not compared: %s", out)
	}

	n.JSON(new(any), "backup", "stop", "--yes")
	spoilOnDisk(t, n, "bank")
	own, key = startBackup(n, "file://"+t.TempDir())
	wantProblems(t, n, key, "database sql/bank left out")
	mustRefuse(t, n, "lacks database sql/bank", "sql", "--restore", "--from", own, "--backup-key", key, "--as", "copy", "bank")
	n.JSON(new(any), "sql", "--restore", "--from", own, "--backup-key", key, "--as", "copy", "shop")
	wantRows(t, n, "copy", "SELECT a FROM t", `[["row of shop"],["lost"]]`)
}
