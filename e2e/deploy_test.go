//go:build all

package e2e

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var (
	deployRounds = flag.Int("deploy.rounds", 3, "number of random apps to deploy")
	deploySeed   = flag.Uint64("deploy.seed", rand.Uint64(), "seed for the random apps")
)

// answersOne are the arguments with which the actor answers as visit expects.
const answersOne = `args: [say, "Content-Type: text/plain", say, "", say, 1]`

// appFile writes an app file. Components are given as "NAME: SETTINGS", and run the actor.
func appFile(t *testing.T, components ...string) string {
	t.Helper()
	lines := []string{"app: ${APP_NAME:-shop}", "id: test", "components:"}
	for _, c := range components {
		name, settings, _ := strings.Cut(c, ": ")
		lines = append(lines, fmt.Sprintf("  %s: {module: %q, %s}", name, actor(t), settings))
	}
	path := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func randomComponents(random *rand.Rand) (all []string) {
	routes := random.Perm(5)
	for _, n := range random.Perm(5)[random.IntN(3):] {
		count := fmt.Sprint("count: ", 1+random.IntN(3), ", ")
		web := fmt.Sprintf(`%shttp: "${APP_NAME:-shop}.test/%d", %s`, count, routes[n], answersOne)
		kinds := []string{
			web, web + ", capability: {kv: [kv:write, kv:read]}", `schedule: "@yearly"`, `schedule: "@yearly", on-partition: keep`,
			count + "args: forever", count + "args: forever, on-partition: stop",
		}
		all = append(all, fmt.Sprintf("c%d: env: V=%d, %s", n, random.IntN(2), kinds[random.IntN(len(kinds))]))
	}
	return all
}

// appFacts describes the live instances and the routes of an app, without its name.
func appFacts(t *testing.T, n *rig.Node, app string) (string, error) {
	t.Helper()
	conn, err := n.Connect()
	if err != nil {
		return "", err
	}
	defer conn.Close()
	control := pb.NewControlPlaneServiceClient(conn)
	routes, err := control.ListRoutes(t.Context(), &pb.ListRoutesRequest{})
	if err != nil {
		return "", err
	}
	var facts []string
	for _, r := range routes.GetRoutes() {
		facts = append(facts, fmt.Sprintln(r.GetName(), r.GetRoute(), r.GetInstances()))
	}
	stream, err := control.ListInstances(t.Context(), &pb.ListInstancesRequest{})
	for err == nil {
		var page *pb.ListInstancesResponse
		page, err = stream.Recv()
		for _, i := range page.GetInstances() {
			facts = append(facts, fmt.Sprintln(i.GetSpec().GetName(), i.GetStatus(), rollout.Current(i)))
		}
	}
	if !errors.Is(err, io.EOF) {
		return "", err
	}
	facts = slices.DeleteFunc(facts, func(f string) bool { return !strings.HasPrefix(f, app+".") })
	slices.Sort(facts)
	return strings.ReplaceAll(strings.Join(facts, ""), app+".", ""), nil
}

// Each random app is deployed alone, and then over the one before. Meanwhile the command, the
// leader or both are killed. Some apps get a component that fails.
func TestDeployEndsInTheOldOrTheNewRelease(t *testing.T) {
	t.Parallel()
	t.Logf("-deploy.seed %d", *deploySeed)
	random := rand.New(rand.NewPCG(*deploySeed, 0))
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	facts := map[uint32]string{} // by release
	var app api.App
	waitForWhole := func(n *rig.Node) {
		rig.Wait(t, "one release as a whole", 2*time.Minute, func() error {
			got, err := appFacts(t, n, "shop")
			if err := errors.Join(err, n.TryJSON(&app, "app", "inspect", "shop")); err != nil {
				return err
			}
			if app.Releases[0].EndedAt == nil || got != facts[app.Release] {
				return fmt.Errorf("%+v\ngot\n%swant\n%s", app.Releases[0], got, facts[app.Release])
			}
			return nil
		})
	}
	for round := range *deployRounds {
		leader, n, components := c.Leader(), c.Followers()[0], randomComponents(random)
		n.JSON(&struct{}{}, "deploy", "--timeout", "60s", "--set", "APP_NAME=alone", appFile(t, components...))
		alone, err := appFacts(t, n, "alone")
		if err != nil || alone == "" {
			t.Fatalf("no facts: %v", err)
		}
		n.JSON(&struct{}{}, "app", "rm", "alone")
		next, broken := uint32(1), round > 0 && random.IntN(4) == 0
		if round > 0 {
			waitForWhole(n) // the last request of a killed command may have begun a release since
			next += app.Releases[0].Number
		}
		if broken {
			components = append(components, "broken: args: [exit, 1]")
		} else {
			facts[next] = alone
		}
		moment := time.Duration(random.Float64() * random.Float64() * float64(time.Second))
		killsCommand, killsLeader := round%2 == 1, round%4 >= 2
		t.Logf("round %d, after %s, kills command %t, leader %t: %q", round, moment, killsCommand, killsLeader, components)

		var output strings.Builder
		deploy := n.Command(t.Context(), "deploy", "--timeout", "60s", appFile(t, components...))
		deploy.Stderr = &output
		if err := deploy.Start(); err != nil {
			t.Fatal(err)
		}
		if <-time.After(moment); killsCommand {
			_ = deploy.Process.Kill() // it may have ended
		}
		if killsLeader {
			leader.Kill()
		}
		if killsLeader && round%8 < 4 { // in other rounds, it is declared lost
			leader.Restart()
		}
		_ = deploy.Wait() // the exit code is checked below
		code := deploy.ProcessState.ExitCode()
		if !leader.Runs() {
			leader.Restart()
		}
		c.WaitFormed(3)
		waitVoters(t, c, 3)
		waitForWhole(n)
		t.Logf("exit code %d, release %d of %d: %s", code, app.Release, next, app.Releases[0].Error)
		if code > 1 || code == 0 && facts[app.Release] != alone || code == 1 && (app.Release == next || !broken && !killsLeader) {
			t.Fatalf("the exit code is wrong: %s", &output)
		}
	}
}

func TestDeploysFailNoRequest(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--max-instances", "2")
	waitVoters(t, c, 3)
	n := c.Any()
	web := func(name, route string, count int) string {
		return fmt.Sprintf("%s: http: %s, count: %d, %s", name, route, count, answersOne)
	}
	deploy := func(code int, components ...string) string {
		t.Helper()
		r := n.CLI("deploy", appFile(t, components...))
		if r.Code != code {
			t.Fatalf("%q: %+v", components, r)
		}
		return r.Stderr
	}
	deploy(0, web("a", "[/a, /b]", 1))
	clients := visit(t, "/a", c.Nodes())
	deploy(0, web("a", "/b", 1), web("b", "/a", 1))
	deploy(0, web("renamed", "/a", 1))
	deploy(0, web("renamed", "/a", 3))
	nodes := map[string]bool{}
	for _, i := range n.PS() {
		nodes[i.NodeID] = true
	}
	if len(nodes) != 3 {
		t.Errorf("three instances run on %d nodes", len(nodes))
	}
	deploy(0, web("renamed", "/a", 1))
	deploy(1, web("renamed", "[/a, /new]", 2), "broken: args: [exit, 1]", "unhealthy: http: /u, http-check: /u")
	deploy(1, "renamed: http: /a, args: trap")
	if said := deploy(1, web("renamed", "/a", 7)); !strings.Contains(said, "shop.renamed does not fit") {
		t.Errorf("too many instances: %s", said)
	}
	deploy(0, web("renamed", "/a", 3), web("old", "/old", 3))
	deploy(0, web("renamed", "[/a, /full]", 3), web("new", "/new", 3))
	if clients.end(); clients.answered.Load() == 0 {
		t.Error("no request was answered")
	}
	t.Run("exit code without a cluster", func(t *testing.T) {
		stuck := n.Command(t.Context(), "deploy", "--timeout", "8s", appFile(t, "unhealthy: http: /u, http-check: /u"))
		if err := stuck.Start(); err != nil {
			t.Fatal(err)
		}
		rig.Wait(t, "the release to begin", time.Minute, func() error {
			return rig.Want("new instances", len(n.PS("--name", "shop.unhealthy")), 1)
		})
		for _, node := range c.Nodes() {
			node.Kill()
		}
		if err := stuck.Wait(); stuck.ProcessState.ExitCode() != 4 {
			t.Errorf("want exit code 4, got %v", err)
		}
	})
}
