//go:build all

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// jobsApp writes the file of the app shop: a sender at /, and a worker with some settings.
func jobsApp(t *testing.T, worker string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	app := fmt.Sprintf(`app: shop
id: test
private-subjects: false
components:
  api: {module: %[1]q, http: /, count: 3, capability: {sql: [sql:read, sql:write], queue: [queue:send], messaging: [msg:publish]}}
  worker: {module: %[1]q, capability: {sql: [sql:read, sql:write]}, %[2]s}
`, guest.C(t, filepath.Join("testdata", "jobs.c")), worker)
	if err := os.WriteFile(file, []byte(app), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func deployJobs(t *testing.T, n *rig.Node, worker string) {
	t.Helper()
	query(t, n, "shop", "CREATE TABLE IF NOT EXISTS runs (data, attempt, version, done, UNIQUE (data, attempt)); "+
		"CREATE TABLE IF NOT EXISTS gate (open)")
	n.JSON(new(any), "deploy", "--yes", "--timeout", "2m", jobsApp(t, worker)) // the app gets these tables
}

// tellSender passes lines to the sender of testdata/jobs.c, which must all succeed.
func tellSender(t *testing.T, n *rig.Node, lines ...string) {
	t.Helper()
	orders := strings.NewReader(strings.Join(lines, "\n"))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.IP+":8080/", orders)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != strings.Repeat("ok\n", len(lines)) {
		t.Fatalf("%q through %s: %s, %v", lines, n.Name, body, err)
	}
}

// awaitRuns waits until the table runs has these rows, each as DATA:ATTEMPT:VERSION:DONE.
func awaitRuns(t *testing.T, n *rig.Node, want string) {
	t.Helper()
	const runs = "SELECT coalesce(group_concat(concat_ws(':', data, attempt, version, done), ' ' ORDER BY data, attempt), '') " +
		"FROM runs"
	rig.Wait(t, "the runs", time.Minute, func() error { return rig.Want("runs", query(t, n, "shop", runs), `[["`+want+`"]]`) })
}

// awaitQueue waits until the only queue has these numbers of waiting, running and dead jobs.
func awaitQueue(t *testing.T, n *rig.Node, want string) {
	t.Helper()
	rig.Wait(t, "the queue", time.Minute, func() error {
		var all []api.Queue
		if err := n.TryJSON(&all, "queue", "ls"); err != nil || len(all) != 1 {
			return fmt.Errorf("the queues are %v: %w", all, err)
		}
		return rig.Want("jobs", fmt.Sprint(all[0].Waiting, all[0].Running, all[0].Dead), want)
	})
}

// One node doesn't vote, so the leader checks its workers.
func TestJobsRunOnlyIfTheirTransactionCommits(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	deployJobs(t, c.Any(), "queue: mail, count: 2")
	for _, n := range c.Nodes() {
		tellSender(t, n, "BEGIN", "join mail undone", "ROLLBACK", "BEGIN", "join mail "+n.Name+"-joined", "COMMIT",
			"send mail "+n.Name+"-sent", "BEGIN", "join mail abandoned")
	}
	awaitQueue(t, c.Any(), "0 0 0")
	awaitRuns(t, c.Any(), "n1-joined:1::1 n1-sent:1::1 n2-joined:1::1 n2-sent:1::1")
}

func TestFailingJobsEndAmongTheDeadUntilSomebodyRetriesThem(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	deployJobs(t, n, "queue: mail, attempts: 2, backoff: 10ms, run-timeout: 3s")
	var sent struct{ Queue, ID string }
	if n.JSON(&sent, "queue", "send", "mail", "fail"); sent.Queue != "shop/mail" {
		t.Errorf("sent %+v", sent)
	}
	n.JSON(new(any), "queue", "send", "shop/mail", "hold")
	n.JSON(new(any), "queue", "send", "--delay", "1h", "mail", "later")
	awaitQueue(t, n, "1 0 2")
	var dead []api.Job
	n.JSON(&dead, "queue", "ls", "--dead", "mail")
	why := map[string]string{}
	for _, j := range dead {
		why[j.Data] = j.LastError
	}
	if why["fail"] != "exit code 3: the gate is <closed>" || why["hold"] != "it ran longer than 3s (--run-timeout)" {
		t.Errorf("the dead jobs are %+v", dead)
	}
	for path, want := range map[string]string{
		"/": "Dead jobs in queue shop/mail: 2", "/queues?name=shop%2Fmail": "the gate is &lt;closed&gt;", "/v1/queues": `"shop/mail"`,
	} {
		rig.Wait(t, path, time.Minute, func() error {
			_, page, _ := n.Get(path)
			return rig.Want("the page has "+want, strings.Contains(page, want), true)
		})
	}
	rig.Wait(t, "the metric", time.Minute, func() error {
		got, _ := n.Metric(`wasmatrix_queue_jobs{queue="shop/mail",state="dead"}`)
		return rig.Want("dead jobs", got, 2)
	})

	query(t, n, "shop", "INSERT INTO gate VALUES (1)")
	n.JSON(new(any), "queue", "retry", "mail", strings.ToUpper(sent.ID))
	awaitRuns(t, n, "fail:1::0 fail:2::0 fail:3::1 hold:1::0 hold:2::0")
	n.JSON(new(any), "queue", "purge", "mail")
	awaitQueue(t, n, "1 0 0")
	n.JSON(new(any), "queue", "purge", "--all", "mail")
	awaitQueue(t, n, "0 0 0")
	mustRefuse(t, n, "there is no queue mial", "queue", "retry", "mial")
	mustRefuse(t, n, "were not retried", "queue", "retry", "mail", sent.ID)
}

func TestJobOfALostHostRunsElsewhere(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	deployJobs(t, c.Any(), "queue: mail, concurrency: 1")
	tellSender(t, c.Any(), "send mail hold", "send mail next")
	awaitRuns(t, c.Any(), "hold:1::0")
	rig.WaitReady(t, c.Nodes()...)
	lost := c.Get(c.Any().PS("--name", "shop.worker")[0].NodeName)
	killed := time.Now()
	lost.Kill()
	awaitRuns(t, c.Running()[0], "hold:1::0 hold:2::0")
	t.Logf("the job ran again %s after its host was killed", time.Since(killed))
	query(t, c.Running()[0], "shop", "INSERT INTO gate VALUES (1)")
	awaitRuns(t, c.Running()[0], "hold:1::0 hold:2::1 next:1::1")
	awaitQueue(t, c.Running()[0], "0 0 0")
}

func TestDeployLetsRunningJobsFinish(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	deployJobs(t, n, "queue: mail, concurrency: 2, env: VERSION=old")
	tellSender(t, n, "send mail hold")
	awaitRuns(t, n, "hold:1:old:0")
	var out strings.Builder
	deploy := n.Command(t.Context(), "deploy", "--timeout", "2m", jobsApp(t, "queue: mail, concurrency: 2, env: VERSION=new"))
	deploy.Stdout, deploy.Stderr = &out, &out
	if err := deploy.Start(); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the new worker", time.Minute, func() error {
		return rig.Want("workers", len(n.PS("--name", "shop.worker", "--status", "running")), 2)
	})
	// Other stops interrupt jobs after 5 seconds, and their leases are as long.
	rig.Hold(t, "the job", 7*time.Second, func() error {
		return rig.Want("runs", query(t, n, "shop", "SELECT count(*) FROM runs"), "[[1]]")
	})
	tellSender(t, n, "send mail next")
	awaitRuns(t, n, "hold:1:old:0 next:1:new:1")
	query(t, n, "shop", "INSERT INTO gate VALUES (1)")
	if err := deploy.Wait(); err != nil {
		t.Fatalf("%v: %s", err, &out)
	}
	awaitRuns(t, n, "hold:1:old:1 next:1:new:1")
	awaitQueue(t, n, "0 0 0")
}

func TestDrainWaitsForJobsButARemovalDoesNot(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	n := c.Leader()
	deployJobs(t, n, "queue: mail, attempts: 1")
	tellSender(t, n, "send mail hold")
	awaitRuns(t, n, "hold:1::0")
	drain := n.Command(t.Context(), "node", "drain", "--timeout", "2m", n.PS("--name", "shop.worker")[0].NodeName)
	if err := drain.Start(); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the moved worker", time.Minute, func() error {
		i := n.Inspect("shop.worker")
		return rig.Want("it", fmt.Sprint(i.Generation, i.Status), "2running")
	})
	rig.Hold(t, "the job", 7*time.Second, func() error {
		return rig.Want("runs", query(t, n, "shop", "SELECT count(*) FROM runs"), "[[1]]")
	})
	query(t, n, "shop", "INSERT INTO gate VALUES (1)")
	if err := drain.Wait(); err != nil {
		t.Fatal(err)
	}
	awaitRuns(t, n, "hold:1::1")

	query(t, n, "shop", "DELETE FROM gate")
	n.JSON(new(any), "queue", "send", "mail", "hold2")
	awaitRuns(t, n, "hold:1::1 hold2:1::0")
	n.JSON(new(any), "app", "rm", "--timeout", "1m", "shop")
	awaitQueue(t, n, "1 0 0") // an interruption is no failure
}

func TestSnapshotsContainJobs(t *testing.T) {
	t.Parallel()
	n, file := product.Form(t, 1).Any(), filepath.Join(t.TempDir(), "snapshot")
	deployJobs(t, n, "queue: mail")
	tellSender(t, n, "send mail hold")
	awaitRuns(t, n, "hold:1::0")
	n.JSON(new(any), "operator", "snapshot", "save", file)
	n.Kill()
	n = product.Form(t, 1).Any()
	n.JSON(new(any), "operator", "snapshot", "restore", "--force", "--timeout", "2m", file)
	query(t, n, "shop", "INSERT INTO gate VALUES (1)")
	n.JSON(new(any), "queue", "purge", "mail") // only dead jobs
	mustRefuse(t, n, "exclude each other", "queue", "purge", "--held", "--all", "mail")
	mustRefuse(t, n, "give one APP or QUEUE", "queue", "release")
	releaseJobs(t, n, 1)
	awaitRuns(t, n, "hold:1::0 hold:2::1")

	n.Kill()
	n = product.Form(t, 1).Any()
	n.JSON(new(any), "operator", "snapshot", "restore", "--force", "--timeout", "2m", file)
	n.JSON(new(any), "queue", "send", "--delay", "1h", "mail", "later")
	n.JSON(new(any), "queue", "purge", "--held", "mail")
	releaseJobs(t, n, 0)
	awaitQueue(t, n, "1 0 0")
}

func releaseJobs(t *testing.T, n *rig.Node, want int) {
	t.Helper()
	var got struct{ Released int }
	if n.JSON(&got, "queue", "release", "shop"); got.Released != want {
		t.Fatalf("%d jobs were held, want %d", got.Released, want)
	}
}

func TestBackupBringsJobsToNewHosts(t *testing.T) {
	t.Parallel()
	old, url := product.Form(t, 1).Any(), "file://"+t.TempDir()
	deployJobs(t, old, "queue: mail, concurrency: 1")
	_, key := startBackup(old, url)
	waitGood(t, old, time.Now())
	tellSender(t, old, "send mail done", "send mail hold", "send mail waits", "BEGIN", "join mail undone", "ROLLBACK")
	awaitRuns(t, old, "done:1::1 hold:1::0")
	waitGood(t, old, time.Now())
	old.Kill()

	n := product.New(t).Node("new")
	n.Start("--bootstrap-from", url, "--backup-key", key, "--join-token", "")
	rig.Wait(t, "the restore", 2*time.Minute, func() error {
		return rig.Want("its end", strings.Contains(n.Log(), "restored the snapshot"), true)
	})
	query(t, n, "shop", "INSERT INTO gate VALUES (1)")
	releaseJobs(t, n, 2)
	awaitRuns(t, n, "done:1::1 hold:1::0 hold:2::1 waits:1::1")
}

func TestMessagesStartGuests(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	deployJobs(t, n, "on-message: orders.*, count: 2")
	tellSender(t, n, "publish orders.new a", "publish other.new b", "publish orders.paid fail")
	awaitRuns(t, n, "a:orders.new::1 fail:orders.paid::0")
	rig.Wait(t, "the log", time.Minute, func() error {
		lines, _ := json.Marshal(n.Logs("shop.worker"))
		return rig.Want("it has the failure", strings.Contains(string(lines), "message to orders.paid failed: exit code 3"), true)
	})

	n.JSON(new(any), "update", "--on-message", "", "--queue", "mail", "--attempts", "3", "shop.worker")
	tellSender(t, n, "send mail job")
	awaitRuns(t, n, "a:orders.new::1 fail:orders.paid::0 job:1::1")
	for want, flags := range map[string]string{
		"only one of":         "--queue a --http /a",
		"--attempts needs":    "--on-message a --attempts 2",
		"--concurrency needs": "--concurrency 2",
		"don't apply":         "--queue a --max-retries 2",
		"want NAME or APP":    "--queue a/b/c",
		"--on-message":        "--on-message a..b",
		"between 1 and 1000":  "--queue a --concurrency 0",
	} {
		if r := n.CLI(append(append([]string{"run"}, strings.Fields(flags)...), actor(t))...); !strings.Contains(r.Stderr, want) {
			t.Errorf("run %s: %+v", flags, r)
		}
	}
}
