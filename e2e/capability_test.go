//go:build all

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// provider is a provider in the JSON output.
type provider struct {
	ProviderID   string            `json:"provider_id"`
	ProviderType string            `json:"provider_type"`
	Backend      string            `json:"backend"`
	State        string            `json:"state"`
	Nodes        []string          `json:"nodes"`
	Failures     map[string]string `json:"failures"`
}

// caller returns the path of a guest that makes the capability calls given by its arguments.
func caller(t *testing.T) string {
	t.Helper()
	return guest.C(t, filepath.Join("testdata", "caller.c"))
}

// printed returns the lines of an instance's output that start with prefix.
func printed(t *testing.T, via *rig.Node, ref, prefix string) []string {
	t.Helper()
	var found []string
	for _, e := range via.Logs(ref) {
		if strings.HasPrefix(e.Line, prefix) {
			found = append(found, e.Line)
		}
	}
	return found
}

// waitPrinted waits until an instance has printed more than skip lines that start with prefix, and
// returns the first after those.
func waitPrinted(t *testing.T, via *rig.Node, ref, prefix string, skip int) string {
	t.Helper()
	var last string
	rig.Wait(t, fmt.Sprintf("%s to print %q", ref, prefix), 30*time.Second, func() error {
		found := printed(t, via, ref, prefix)
		if len(found) <= skip {
			all := via.Logs("--tail", "5", ref)
			return fmt.Errorf("printed %d times; last lines: %v", len(found), all)
		}
		last = found[skip]
		return nil
	})
	return last
}

func waitProvider(t *testing.T, via *rig.Node, id, state string) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("provider %s to be %s", id, state), 20*time.Second, func() error {
		var p provider
		if err := via.TryJSON(&p, "provider", "inspect", id); err != nil {
			return err
		}
		if p.State != state {
			return fmt.Errorf("state %s, failures %v", p.State, p.Failures)
		}
		return nil
	})
}

func TestFreshClusterHasAProviderOfEachType(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	for _, id := range []string{"blob", "http", "kv", "messaging", "queue", "sql", "tcp"} {
		waitProvider(t, c.Any(), id, "running")
	}
	var all []provider
	c.Any().JSON(&all, "provider", "ls")
	if len(all) != 7 {
		t.Fatalf("the providers are %+v", all)
	}
	for args, code := range map[string]string{
		"run --capability nosuch=kv:read":                           "CAPABILITY_NOT_FOUND",
		"run --capability kv=http:request":                          "INVALID_REQUEST",
		"provider inspect nosuch":                                   "CAPABILITY_NOT_FOUND",
		"provider start kv --id kv --backend raft: --on a=b":        "INVALID_REQUEST",
		"provider start tcp --id x --on a=b":                        "INVALID_REQUEST",
		"provider start http --id kv":                               "INVALID_REQUEST",
		"provider start kv --id x --backend ftp://h":                "INVALID_REQUEST",
		"provider start kv --id x --set speed=1":                    "INVALID_REQUEST",
		"provider start kv --id x --on nolabel=1 --backend memory:": "PROVIDER_UNAVAILABLE",
	} {
		words := strings.Fields(args)
		if words[0] == "run" {
			words = append(words, actor(t), "--", "forever")
		}
		if r := c.Any().CLI(words...); r.Code != 1 || r.Reported().Code != code {
			t.Errorf("%s: exit code %d, %v; want %s", args, r.Code, r.Reported(), code)
		}
	}
}

// A revoked grant takes effect on the next call, and stays revoked after a failover.
func TestGrantsAreCheckedOnEveryCall(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Any()
	n.Run("--name", "counter", "--restart", "always", "--capability", "kv=kv:read,kv:write", caller(t), "--", "count", "n")
	waitPrinted(t, n, "counter", "increment n = ", 3)
	rig.WaitReady(t, c.Nodes()...)
	n.JSON(&[]any{}, "capability", "revoke", "counter", "kv=kv:write")
	denied := waitPrinted(t, n, "counter", "increment n ! -3 ", 0)
	if !strings.Contains(denied, "kv:write") {
		t.Errorf("the guest got error %q, want one that names the missing permission", denied)
	}
	before := len(printed(t, n, "counter", "increment n = "))
	if host := n.Inspect("counter").NodeName; c.Leader().Name == host { // killing this node would lose the guest's output
		n.CLI("operator", "raft", "transfer", "--metadata-only")
		rig.Wait(t, "another leader", 10*time.Second, func() error {
			status, err := n.TryStatus()
			if err == nil && status.Leader.Name == host {
				err = fmt.Errorf("%s leads", host)
			}
			return err
		})
	}
	c.Leader().Kill()
	n = c.Any()
	waitPrinted(t, n, "counter", "increment n ! -3 ", 20)
	if now := len(printed(t, n, "counter", "increment n = ")); now != before {
		t.Errorf("%d increments succeeded after the revocation", now-before)
	}
	var grants []struct {
		Permissions []string `json:"permissions"`
	}
	n.JSON(&grants, "capability", "grant", "counter", "kv=kv:write")
	if len(grants) != 1 || !slices.Equal(grants[0].Permissions, []string{"kv:read", "kv:write"}) {
		t.Errorf("after granting again, the grants are %+v", grants)
	}
	waitPrinted(t, n, "counter", "increment n = ", before+3)
	kinds := map[string]bool{}
	for _, e := range n.Events() {
		kinds[e.Type] = true
	}
	for _, kind := range []string{"capability.denied", "capability.granted"} {
		if !kinds[kind] {
			t.Errorf("no event %s", kind)
		}
	}
	if i := n.Inspect("counter"); i.Restarts > 0 {
		t.Errorf("restarted %d times because of denied calls", i.Restarts)
	}
}

// The replicated store keeps the counter when the guest's node is lost.
func TestCounterSurvivesTheLossOfItsNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 4)
	waitVoters(t, c, 3)
	id := c.Any().Run("--name", "counter", "--restart", "always", "--capability", "kv=kv:read,kv:write", caller(t),
		"--", "count", "n")[0].InstanceID
	waitPrinted(t, c.Any(), id, "increment n = ", 20)
	host := c.Get(c.Any().Inspect(id).NodeName)
	rig.WaitReady(t, c.Nodes()...)
	last := lastCount(t, c.Any(), id)
	host.Kill()
	asked := c.Any()
	rig.Wait(t, "a leader that knows the counter", 2*movedWithin, func() error { return asked.CLI("inspect", id).Err() })
	rig.Wait(t, "the counter to run elsewhere", 2*movedWithin, func() error {
		i := asked.Inspect(id)
		if i.Status != "running" || i.NodeName == host.Name {
			return fmt.Errorf("%s on %s", i.Status, i.NodeName)
		}
		return nil
	})
	// The lost node may have counted further than its output shows.
	if first := countOf(t, waitPrinted(t, asked, id, "increment n = ", 0)); first <= last || first > last+2000 {
		t.Errorf("counted to %d before the loss and continued with %d", last, first)
	}
	counts := printed(t, asked, id, "increment n = ")
	for n := 1; n < len(counts); n++ {
		if countOf(t, counts[n]) != countOf(t, counts[n-1])+1 {
			t.Fatalf("%q follows %q", counts[n], counts[n-1])
		}
	}
}

func countOf(t *testing.T, line string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimPrefix(line, "increment n = "))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func lastCount(t *testing.T, via *rig.Node, id string) int {
	t.Helper()
	counts := printed(t, via, id, "increment n = ")
	return countOf(t, counts[len(counts)-1])
}

func TestReplicatedKeysSurviveAPowerCut(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	args := []string{"--name", "writer", "--restart", "never", "--capability", "kv=kv:read,kv:write", caller(t), "--"}
	for n := range 50 {
		args = append(args, "set", fmt.Sprintf("k%02d", n), strconv.Itoa(n*n))
	}
	id := c.Any().Run(args...)[0].InstanceID
	waitPrinted(t, c.Any(), id, "set k49 = ", 0)
	for _, n := range c.Nodes() {
		n.Kill()
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	c.WaitFormed(3)
	reader := c.Any().Run("--name", "reader", "--restart", "never", "--capability", "kv=kv:read,kv:bucket:writer",
		caller(t), "--",
		"get", "k07", "bucket", "writer", "list", "k", "get", "k07", "get", "k49", "set", "k07", "0")[0].InstanceID
	for _, want := range []string{"get k07 ! -6 ", "list k = 50", "get k07 = 49", "get k49 = 2401", "set k07 ! -3 "} {
		waitPrinted(t, c.Any(), reader, want, 0)
	}
}

// Requests on a subject are distributed among the subscribed instances. External NATS clients can
// send requests, too.
func TestReplicasShareMessagesAcrossNodes(t *testing.T) {
	t.Parallel()
	c := product.Insecure().Form(t, 3, "--nats-port", "7403")
	waitVoters(t, c, 3)
	n := c.Any()
	workers := n.Run("--name", "worker", "--count", "3", "--restart", "always",
		"--capability", "messaging=msg:subscribe:jobs.*", caller(t), "--", "serve", "jobs.*")
	hosts := map[string]bool{}
	for _, w := range workers {
		waitPrinted(t, n, w.InstanceID, "serve jobs.* = ", 0)
		hosts[w.NodeName] = true
	}
	if len(hosts) != 3 {
		t.Fatalf("the workers run on %v, want 3 nodes", hosts)
	}
	asker := n.Run("--name", "asker", "--restart", "never", "--capability", "messaging=msg:publish:jobs.sum", caller(t),
		"--", "ask", "jobs.sum", "60", "publish", "other", "x")[0].InstanceID
	waitPrinted(t, n, asker, "publish other ! -3 ", 0)
	if answers := printed(t, n, asker, "ask "); len(answers) < 60 {
		t.Fatalf("%d of 60 requests were answered", len(answers))
	}
	served := 0
	for _, w := range workers {
		some := len(printed(t, n, w.InstanceID, "served "))
		if some == 0 {
			t.Errorf("the worker on %s served no requests", w.NodeName)
		}
		served += some
	}
	if served < 60 || served > 66 { // a request is repeated if its answer is late
		t.Errorf("60 requests were served %d times", served)
	}

	outside, err := nats.Connect("nats://" + n.IP + ":7403")
	if err != nil {
		t.Fatal(err)
	}
	defer outside.Close()
	answer, err := outside.Request("jobs.hello", []byte("hello from outside"), 5*time.Second)
	if err != nil || string(answer.Data) != "hello from outside" {
		t.Fatalf("an external client got %v, %v", answer, err)
	}

	// Revocation also interrupts a guest that is waiting for a message.
	n.JSON(&[]any{}, "capability", "revoke", workers[0].InstanceID, "messaging")
	waitPrinted(t, n, workers[0].InstanceID, "serve jobs.* ! ", 0)
}

// Guests can use an http provider on another node, within their grants. If that node is lost, their
// calls fail quickly.
func TestProviderServesGuestsOnOtherNodes(t *testing.T) {
	t.Parallel()
	c := product.New(t)
	c.Node("n1").Start()
	for _, name := range []string{"n2", "n3"} {
		c.Node(name).Start("--join", c.Get("n1").Gossip(), "--label", "zone="+name)
	}
	c.WaitFormed(3)
	var asked atomic.Int64
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if r.URL.Path == "/away" {
			http.Redirect(w, r, "http://169.254.169.254/latest/meta-data", http.StatusFound)
			return
		}
		fmt.Fprint(w, strings.Repeat("x", 200_000))
	}))
	defer site.Close()
	n := c.Get("n1")
	rig.Wait(t, "the nodes to register", 20*time.Second, func() error {
		return n.TryJSON(&provider{}, "provider", "start", "http", "--id", "dmz", "--on", "zone=n3", "--set", "timeout=2s")
	})
	waitProvider(t, n, "dmz", "running")
	ask := "http:request,http:domain:" + strings.TrimPrefix(site.URL, "http://")
	id := n.Run("--name", "fetcher", "--restart", "never", "--constraint", "zone=n2",
		"--capability", "http="+ask, "--capability", "dmz="+ask, caller(t), "--",
		"fetch", site.URL, "fetch", site.URL+"/away", "fetch", "http://localhost:1",
		"via", "dmz", "fetch", site.URL, "fetch", site.URL+"/away", "fetch", "http://localhost:1")[0].InstanceID
	for nth := range 2 { // through the provider on its own node, then through the remote one
		waitPrinted(t, n, id, fmt.Sprintf("fetch %s = 200, 200000 bytes", site.URL), nth)
		for _, want := range []string{"fetch " + site.URL + "/away ! -3 ", "fetch http://localhost:1 ! -3 "} {
			if denied := waitPrinted(t, n, id, want, nth); !strings.Contains(denied, "http:domain") {
				t.Errorf("the guest got error %q, want one that names http:domain", denied)
			}
		}
	}
	again := n.Run("--name", "again", "--restart", "never", "--constraint", "zone=n2",
		"--capability", "dmz="+ask,
		caller(t), "--", "via", "dmz", "refetch", site.URL)[0].InstanceID
	fine := fmt.Sprintf("fetch %s = 200, 200000 bytes", site.URL)
	waitPrinted(t, n, again, fine, 2)
	waitVoters(t, c, 3)
	c.Get("n3").Kill()
	waitPrinted(t, n, again, fmt.Sprintf("fetch %s ! ", site.URL), 0)
	waitProvider(t, n, "dmz", "failing")
	before := len(printed(t, n, again, fine))
	c.Get("n3").Restart()
	waitPrinted(t, n, again, fine, before)
	waitProvider(t, n, "dmz", "running")
	if i := n.Inspect(again); i.Restarts != 0 || i.Status != "running" {
		t.Errorf("the guest did not keep running: %+v", i)
	}
}

// Guests keep running while their provider is stopped.
func TestCallsToAStoppedProviderFailUntilItRestarts(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	rig.Wait(t, "the node to register", 20*time.Second, func() error {
		return n.TryJSON(&provider{}, "provider", "start", "kv", "--id", "cache", "--backend", "memory:")
	})
	id := n.Run("--name", "counter", "--restart", "never", "--capability", "cache=kv:read,kv:write", caller(t), "--",
		"use", "cache", "count", "n")[0].InstanceID
	waitPrinted(t, n, id, "increment n = ", 3)
	n.JSON(&provider{}, "provider", "stop", "cache")
	waitPrinted(t, n, id, "increment n ! -4 ", 3)
	if r := n.CLI("run", "--capability", "cache=kv:read", actor(t), "--", "forever"); r.Code != 1 ||
		r.Reported().Code != "PROVIDER_UNAVAILABLE" {
		t.Errorf("run with a stopped provider: exit code %d, %v", r.Code, r.Reported())
	}
	before := len(printed(t, n, id, "increment n = "))
	n.JSON(&provider{}, "provider", "start", "kv", "--id", "cache")
	waitPrinted(t, n, id, "increment n = ", before+3)
	n.JSON(&provider{}, "provider", "update", "cache", "--backend", "raft:", "--yes")
	waitPrinted(t, n, id, "increment n = 1", 1) // the new backend is empty
	waitProvider(t, n, "cache", "running")
}
