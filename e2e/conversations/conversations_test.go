//go:build all

package conversations

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

var (
	count     = flag.Uint64("conversations.count", 360, "how many conversations to have; 360 include each kind with each server")
	firstSeed = flag.Uint64("conversations.seed", 0, "the seed of the first conversation")
)

const (
	atOnce = 16
	// mostReported ends a run after so many conversations with differences.
	mostReported = 30
	// nodeOptions lets Node.js take the large cookies.
	nodeOptions = "--max-http-header-size=65536"
	nativePort  = "23000"
)

func TestProcessesConverseLikeNativeServers(t *testing.T) {
	_, ways := start(t)
	checkMaxBody(t, ways["go"][1:])
	var all errgroup.Group
	all.SetLimit(atOnce)
	var had, failed atomic.Int64
	var used tally
	for seed := *firstSeed; seed < *firstSeed+*count && failed.Load() < mostReported; seed++ {
		all.Go(func() error {
			c := generate(seed)
			if unlisted := compare(c, ways[c.server], &used); len(unlisted) > 0 {
				failed.Add(1)
				t.Errorf("%s\n%s", c, strings.Join(unlisted[:min(len(unlisted), 8)], "\n"))
			}
			had.Add(1)
			return nil
		})
	}
	_ = all.Wait() // none returns an error
	t.Logf("%d conversations, %d with unlisted differences", had.Load(), failed.Load())
	for _, rule := range allowed {
		t.Logf("%8d times: %s", used.counts[rule.why], rule.why)
	}
	if t.Failed() {
		t.Log("to repeat one: make conversations CONVERSATIONS=1 CONVERSATIONS_SEED=SEED")
	}
}

// tally counts how often each allowed difference has occurred.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

// allows reports whether a difference is in the list.
func (t *tally) allows(d difference) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, rule := range allowed {
		if rule.applies(d) {
			if t.counts == nil {
				t.counts = map[string]int{}
			}
			t.counts[rule.why]++
			return true
		}
	}
	return false
}

// compare has a conversation in each way, and describes the unlisted differences from the first.
func compare(c *conversation, ways []way, used *tally) (unlisted []string) {
	if c.upgrades { // HTTP/2 has none
		ways = slices.DeleteFunc(slices.Clone(ways), func(w way) bool { return w.h2 })
	}
	outcomes, took, errs := make([]outcome, len(ways)), make([]time.Duration, len(ways)), make([]error, len(ways))
	var talking sync.WaitGroup
	for n, w := range ways {
		talking.Go(func() { outcomes[n], took[n], errs[n] = observe(c, w, fmt.Sprintf("%d-%d", c.seed, n)) })
	}
	talking.Wait()
	direct := outcomes[0]
	for n, w := range ways {
		if errs[n] != nil || outcomes[n]["client failure"] == "hangs" {
			return []string{fmt.Sprintf("%s: %v, %q", w.name, errs[n], outcomes[n]["client failure"])}
		}
		both := maps.Clone(direct)
		maps.Copy(both, outcomes[n])
		for _, aspect := range slices.Sorted(maps.Keys(both)) {
			got := outcomes[n][aspect]
			if got != direct[aspect] && !used.allows(difference{c, w, aspect, direct, outcomes[n], took[n]}) {
				unlisted = append(unlisted, fmt.Sprintf("%s: %s is %.100q, and directly %.100q", w.name, aspect, got, direct[aspect]))
			}
		}
	}
	return unlisted
}

// observe has a conversation, and then asks the server what it has seen.
func observe(c *conversation, w way, id string) (_ outcome, took time.Duration, _ error) {
	wait := patience / 2
	if c.leaves == inRequest && c.isReadFirst() && w.name != native {
		wait = 100 * time.Millisecond
	}
	began := time.Now()
	o, err := talk(c, w, id, func() { _, _ = ask(c, w, id, "begun", wait) }) // the next call reports the error
	if err != nil {
		return nil, 0, err
	}
	took = time.Since(began)
	saw, err := ask(c, w, id, "ended", wait)
	if err != nil {
		return nil, 0, fmt.Errorf("ask what the server saw: %w", err)
	}
	delete(saw.Header, "x-id")
	o["server requests"], o["server method"], o["server target"] = fmt.Sprint(saw.Requests), saw.Method, saw.Target
	o["server body"], o["server end"] = saw.Body, saw.End
	o.addFields("server header", saw.Header)
	o.addFields("server trailer", saw.Trailer)
	return o, took, nil
}

// seen is what a server remembers of a conversation.
type seen struct {
	Requests                  int
	Method, Target, Body, End string
	Header, Trailer           http.Header
}

var asking = &http.Client{
	Transport: &http.Transport{MaxIdleConnsPerHost: 4 * atOnce, IdleConnTimeout: time.Second}, Timeout: patience,
}

// ask waits until the script of a conversation has begun or ended.
func ask(c *conversation, w way, id, until string, wait time.Duration) (saw seen, _ error) {
	r, err := http.NewRequest(http.MethodGet, "http://"+w.addr, http.NoBody)
	if err != nil {
		return saw, err
	}
	r.Host = c.host()
	r.Header.Set("X-Ask", fmt.Sprint(id, " ", until, " ", wait.Milliseconds()))
	resp, err := asking.Do(r)
	if err != nil {
		return saw, err
	}
	defer resp.Body.Close()
	return saw, json.NewDecoder(resp.Body).Decode(&saw)
}

const native, onItsNode, throughAnother = "native", "on its node", "through another node"

// start starts the servers, natively and on one of two nodes. It returns the ways to each.
func start(t *testing.T) (*rig.Cluster, map[string][]way) {
	t.Helper()
	product, err := rig.BuildWithShortPauses(t.TempDir(), maxPause)
	must(t, err)
	source, err := filepath.Abs("testdata")
	must(t, err)
	inGo, forNode := filepath.Join(source, "go"), filepath.Join(source, "node")
	cluster := product.WithJavaScript(t).Precompiled(t, "run", "--process", "--http", "/", inGo).Form(t, 2)
	cluster.OmitLogs()
	relay := net.JoinHostPort(cluster.Address(3), nativePort)
	app, err := json.Marshal(map[string]any{"app": "talk", "components": map[string]any{
		"go": map[string]any{"module": inGo, "process": true, "http": "go.test/", "http-max-body": "2GiB"},
		"node": map[string]any{
			"module": filepath.Join(forNode, "server.js"), "project": forNode, "process": true, "http": "node.test/",
			"http-max-body": "2GiB", "env": map[string]string{"NODE_OPTIONS": nodeOptions},
		},
		"wasi": map[string]any{
			"module": guest.Server(t, false), "process": true, "http": "wasi.test/", "http-max-body": "2GiB",
			"env": map[string]string{"RELAY": relay}, "capability": "tcp=tcp:connect:" + relay,
		},
	}})
	must(t, err)
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	must(t, os.WriteFile(file, app, 0o600))
	if out, err := cluster.Any().Command(t.Context(), "deploy", "--timeout", "10m", file).CombinedOutput(); err != nil {
		t.Fatalf("deploy: %v\n%s", err, out)
	}

	program := filepath.Join(t.TempDir(), "server")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", program, ".")
	build.Dir, build.Env = inGo, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", inGo, err, out)
	}
	ways := map[string][]way{
		"go":   {startNatively(t, cluster.Address(3), program)},
		"node": {startNatively(t, cluster.Address(4), "node", filepath.Join(forNode, "server.js"))},
	}
	ways["wasi"] = slices.Clone(ways["go"])
	for _, server := range servers {
		home := cluster.Any().Inspect("talk." + server).NodeName
		for _, n := range cluster.Nodes() {
			name := throughAnother
			if n.Name == home {
				name = onItsNode
			}
			ways[server] = append(ways[server], way{name, n.Ingress(), false}, way{name + " with HTTP/2", n.Ingress(), true})
		}
		for _, w := range ways[server] {
			rig.Wait(t, server+" to answer "+w.name, patience, func() error {
				_, err := ask(&conversation{server: server}, w, "none", "ended", 0)
				return err
			})
		}
	}
	return cluster, ways
}

func startNatively(t *testing.T, ip, program string, args ...string) way {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HOST="+ip, "PORT="+nativePort, "NODE_OPTIONS="+nodeOptions), t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return way{name: native, addr: net.JoinHostPort(ip, nativePort)}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
