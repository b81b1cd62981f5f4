//go:build all

package e2e

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var stepRounds = flag.Int("steps.rounds", 3, "number of deploys with migrations during which something is killed")

// stepOn returns a release step that runs on one node.
func stepOn(t *testing.T, n *rig.Node, args string) string {
	t.Helper()
	return fmt.Sprintf("step: release-step: true, constraint: host=%s, args: [%s]", n.Name, args)
}

// formLabeled forms three nodes with their names as the label host.
func formLabeled(t *testing.T) *rig.Cluster {
	t.Helper()
	c := product.New(t)
	for n := range 3 {
		name := fmt.Sprint("n", n+1)
		flags := []string{"--label", "host=" + name}
		if n > 0 {
			flags = append(flags, "--join", c.Nodes()[0].Gossip())
		}
		c.Node(name).Start(flags...)
		c.WaitFormed(n + 1)
	}
	waitVoters(t, c, 3)
	return c
}

// stepsOf returns the instances of the component step, also those that have ended.
func stepsOf(n *rig.Node) ([]rig.Instance, error) { return n.TryPS("--all", "--name", "shop.step") }

// awaitStep waits until the component step runs.
func awaitStep(t *testing.T, n *rig.Node) {
	t.Helper()
	rig.Wait(t, "the step", time.Minute, func() error {
		now, err := n.TryPS("--name", "shop.step")
		if err != nil {
			return err
		}
		return rig.Want("a running step", len(now) == 1 && now[0].Status == "running", true)
	})
}

// deployDuring deploys an app, and calls fault once its step runs.
func deployDuring(t *testing.T, n *rig.Node, file string, fault func()) (r rig.Result) {
	t.Helper()
	var deploy sync.WaitGroup
	deploy.Go(func() { r = n.CLI("deploy", "--no-trial", "-o", "table", "--timeout", "60s", file) })
	awaitStep(t, n)
	fault()
	deploy.Wait()
	return r
}

//test:long
//test:nightly
func TestStepOutlastsItsLeaderButNotItsHost(t *testing.T) {
	t.Parallel()
	c := formLabeled(t)
	leader, host, other := c.Leader(), c.Followers()[0], c.Followers()[1]
	web := "web: http: /, " + answersOne
	r := deployDuring(t, other, appFile(t, web, stepOn(t, host, "say, begin, sleep, 5000, say, end")), leader.Kill)
	steps, err := stepsOf(other)
	if r.Code != 0 || !strings.Contains(r.Stdout, "step | begin\nstep | end\n") || len(steps) != 1 || steps[0].Restarts != 0 {
		t.Fatalf("%+v; the steps are %+v, %v", r, steps, err)
	}
	leader.Restart()
	c.WaitFormed(3)
	waitVoters(t, c, 3)

	r = deployDuring(t, other, appFile(t, web+", env: V=2", stepOn(t, host, "forever")), host.Kill)
	if r.Code != 1 || !strings.Contains(r.Stderr, "nothing was replaced: step step: its outcome is unknown") {
		t.Errorf("%+v", r)
	}
}

// The calls after the release used to go to the lost node, so the command failed although its
// release had succeeded.
func TestDeployOutlastsItsOwnNode(t *testing.T) {
	t.Parallel()
	c := formLabeled(t)
	leader, own := c.Leader(), c.Followers()[0]
	token := strings.TrimSpace(leader.CLI("token", "create", "-o", "table", "-q").Stdout)
	file := appFile(t, "web: http: /, app-secrets: [KEY], constraint: host="+leader.Name+", "+answersOne,
		stepOn(t, leader, "sleep, 3000"))
	var r rig.Result
	var deploy sync.WaitGroup
	deploy.Go(func() { r = own.CLIAs(token, "deploy", "--set", "KEY=value", file) })
	awaitStep(t, leader)
	own.Kill()
	deploy.Wait()
	if r.Code != 0 {
		t.Errorf("%+v", r)
	}
}

// Each round deploys one more migration, which counts its runs and takes some time. The command,
// the leader or both are killed meanwhile, and the deploy is then repeated.
func TestNoMigrationRunsTwice(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	dir := t.TempDir()
	for round := 1; round <= *stepRounds; round++ {
		migration := fmt.Sprintf(`CREATE TABLE IF NOT EXISTS runs (round); INSERT INTO runs VALUES (%d);
			SELECT count(*) FROM generate_series(1, 3000000);`, round)
		file := appFile(t, fmt.Sprintf("web: http: /, env: V=%d, capability: {sql: [sql:read]}, %s", round, answersOne),
			"step: release-step: true, args: [sleep, 200]")
		text, err := os.ReadFile(file)
		err = errors.Join(err, os.WriteFile(file, fmt.Appendf(text, "\nmigrations: %s", dir), 0o600),
			os.WriteFile(filepath.Join(dir, fmt.Sprint(round, ".sql")), []byte(migration), 0o600))
		leader, n := c.Leader(), c.Followers()[0]
		deploy := n.Command(t.Context(), "deploy", "--timeout", "60s", file)
		if err := errors.Join(err, deploy.Start()); err != nil {
			t.Fatal(err)
		}
		moment := rand.N(time.Second)
		t.Logf("round %d kills after %s", round, moment)
		if <-time.After(moment); round%3 != 1 {
			_ = deploy.Process.Kill() // it may have ended
		}
		if round%3 != 2 {
			leader.Kill()
			leader.Restart()
		}
		_ = deploy.Wait() // the step may have run on the leader, which fails the release
		c.WaitFormed(3)
		waitVoters(t, c, 3)
		var release api.Release
		n.JSON(&release, "deploy", "--timeout", "60s", file)
		const query = "SELECT 'runs=' || count(*) || ',' || count(DISTINCT round) FROM runs"
		if r := n.CLI("sql", "--timeout", "60s", "shop", query); !strings.Contains(r.Stdout, fmt.Sprintf("runs=%d,%[1]d", round)) {
			t.Fatalf("after release %d: %+v", release.Number, r)
		}
	}
}
