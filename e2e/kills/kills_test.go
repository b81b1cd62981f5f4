//go:build all && linux

package kills

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

var (
	count     = flag.Uint64("kills.count", 4, "how often to kill the node")
	firstSeed = flag.Uint64("kills.seed", 0, "the seed of the first program")
)

var servers = []string{"go", "node", "wasi"}

const (
	patience   = 2 * time.Minute
	nativePort = "23000"
	// mostReported ends a run after so many differences.
	mostReported = 20
)

func TestKilledProcessKeepsWhatLinuxKeeps(t *testing.T) {
	node, pairs := start(t)
	var kills, answers, differences int
	for seed := *firstSeed; seed < *firstSeed+*count && differences < mostReported; seed++ {
		p := generate(seed)
		got := runAndKill(t, p, node, pairs)
		kills++
		for n, both := range pairs {
			answers += len(got[n])
			if err := both.compare(t, p, got[n]); err != nil {
				differences++
				t.Errorf("seed %d, %s: %v", seed, both.process.host, err)
			}
		}
	}
	t.Logf("%d kills after %d answers, and %d programs with a difference", kills, answers, differences)
	if t.Failed() {
		t.Log("to repeat one: make kills KILLS=1 KILLS_SEED=SEED")
	}
}

// runAndKill sends a program to the processes, and kills and restarts their node. It returns the
// answers that each process has given.
func runAndKill(t *testing.T, p program, node *rig.Node, pairs []pair) [][][]string {
	t.Helper()
	got, answered := make([][][]string, len(pairs)), make(chan struct{}, len(pairs)*len(p.last))
	for n, both := range pairs {
		for _, r := range p.calm {
			got[n] = append(got[n], both.process.must(t, r))
		}
	}
	var sending sync.WaitGroup
	for n, both := range pairs {
		sending.Go(func() {
			for _, r := range p.last {
				results, err := both.process.ask(r)
				if err != nil { // the node is dead
					return
				}
				got[n] = append(got[n], results)
				answered <- struct{}{}
			}
		})
	}
	for range p.answers {
		select {
		case <-answered:
		case <-time.After(patience):
			t.Fatalf("seed %d: a request has failed before the kill", p.seed)
		}
	}
	time.Sleep(p.delay) // the moment is the subject
	node.Kill()
	sending.Wait()
	node.Restart()
	for _, both := range pairs {
		both.process.await(t)
	}
	return got
}

// pair has one source as a process and as a native server.
type pair struct{ process, native server }

// compare sends a program to the native server. It returns an error if the process has given other
// answers, or has kept other files.
func (both pair) compare(t *testing.T, p program, answers [][]string) error {
	t.Helper()
	defer both.process.tidy(t, p)
	defer both.native.tidy(t, p)
	requests := slices.Concat(p.calm, p.last)
	for n, got := range answers {
		for i, want := range both.native.must(t, requests[n]) {
			if got[i] != want {
				return fmt.Errorf("request %d: %q gives %q, and on Linux %q", n, requests[n].operations[i], got[i], want)
			}
		}
	}
	kept, want := both.process.tree(t, p.top()), both.native.tree(t, p.top())
	if slices.Equal(kept, want) {
		return nil
	}
	if len(answers) < len(requests) {
		for _, operation := range requests[len(answers)].operations {
			both.native.do(t, operation)
			if slices.Equal(kept, both.native.tree(t, p.top())) {
				return nil
			}
		}
	}
	return fmt.Errorf("after %d answers and the kill, only the volume has %q, and only Linux has %q",
		len(answers), without(kept, want), without(want, kept))
}

// without returns the first few lines that the others lack.
func without(all, others []string) []string {
	rest := slices.DeleteFunc(slices.Clone(all), func(line string) bool { return slices.Contains(others, line) })
	return rest[:min(len(rest), 5)]
}

// server is the address of a server from testdata.
type server struct{ addr, host string }

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}

// ask returns the result of each operation.
func (s server) ask(r request) ([]string, error) {
	body := strings.NewReader(strings.Join(r.operations, "\n") + "\n")
	req, err := http.NewRequest(r.method, "http://"+s.addr, body)
	if err != nil {
		return nil, err
	}
	req.Host = s.host
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	results := strings.Split(strings.TrimSuffix(string(answer), "\n"), "\n")
	if err != nil || resp.StatusCode != http.StatusOK || len(results) != len(r.operations) {
		return nil, errors.Join(err, fmt.Errorf("%s answers %.200q with %s: %.200q", s.host, r.operations, resp.Status, answer))
	}
	for n, result := range results {
		if strings.HasPrefix(r.operations[n], "list ") { // the order is up to the file system
			results[n] = strings.Join(slices.Sorted(strings.FieldsSeq(result)), " ")
		}
	}
	return results, nil
}

func (s server) must(t *testing.T, r request) []string {
	t.Helper()
	results, err := s.ask(r)
	must(t, err)
	return results
}

func (s server) do(t *testing.T, operations ...string) []string {
	t.Helper()
	if len(operations) == 0 {
		return nil
	}
	return s.must(t, request{http.MethodPost, operations})
}

func (s server) await(t *testing.T) {
	t.Helper()
	rig.Wait(t, s.host+" to answer", patience, func() error {
		_, err := s.ask(request{http.MethodPost, []string{"close 0"}})
		return err
	})
}

// tree describes all files below a directory. A directory comes after its files.
func (s server) tree(t *testing.T, dir string) (all []string) {
	t.Helper()
	var stats []string
	for name := range strings.FieldsSeq(s.do(t, "list "+dir)[0]) {
		stats = append(stats, "stat "+dir+"/"+name)
	}
	for n, result := range s.do(t, stats...) {
		path := strings.TrimPrefix(stats[n], "stat ")
		if strings.HasPrefix(result, "directory") {
			all = append(all, s.tree(t, path)...)
		}
		all = append(all, path+" "+result)
	}
	return all
}

// tidy closes and deletes the files of a program, so that a long run fits on the disk.
func (s server) tidy(t *testing.T, p program) {
	t.Helper()
	var operations []string
	for slot := range slots {
		operations = append(operations, fmt.Sprint("close ", slot))
	}
	for _, line := range s.tree(t, p.top()) {
		path, _, _ := strings.Cut(line, " ")
		operations = append(operations, "unlink "+path, "rmdir "+path)
	}
	s.do(t, append(operations, "rmdir "+p.top())...)
}

// start starts the servers, natively and on one node.
func start(t *testing.T) (*rig.Node, []pair) {
	t.Helper()
	product, err := rig.Build(t.TempDir())
	must(t, err)
	source, err := filepath.Abs("testdata")
	must(t, err)
	inGo, forNode, inC := filepath.Join(source, "go"), filepath.Join(source, "node"), filepath.Join(source, "server.c")
	module, err := guest.BuildC(t.Context(), inC)
	must(t, err)
	component, err := guest.BuildComponent(t.Context(), module, filepath.Join(source, "server.wit"))
	must(t, err)
	components := map[string]map[string]any{
		"go":   {"module": inGo},
		"node": {"module": filepath.Join(forNode, "server.js"), "project": forNode},
		"wasi": {"module": component},
	}
	for name, c := range components {
		c["process"], c["http"], c["volume"], c["env"] = true, name+".test/", "/data", map[string]string{"ROOT": "/data"}
	}
	app, err := json.Marshal(map[string]any{"app": "files", "components": components})
	must(t, err)
	file := filepath.Join(t.TempDir(), "wasmatrix.yaml")
	must(t, os.WriteFile(file, app, 0o600))
	cluster := product.WithJavaScript(t).Precompiled(t, "run", "--process", "--http", "/", inGo).Form(t, 1)
	cluster.Any().JSON(new(any), "deploy", "--timeout", "10m", file)

	commands := map[string][]string{
		"go":   {build(t, inGo, "go", "build", "-trimpath", "-buildvcs=false")},
		"node": {"node", filepath.Join(forNode, "server.js")},
		"wasi": {build(t, source, "clang", "-O2", inC)},
	}
	var pairs []pair
	for n, name := range servers {
		ip := cluster.Address(2 + n)
		cmd := exec.CommandContext(t.Context(), commands[name][0], commands[name][1:]...)
		cmd.Env, cmd.Stderr = append(os.Environ(), "HOST="+ip, "PORT="+nativePort, "ROOT="+t.TempDir()), t.Output()
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
		both := pair{server{cluster.Any().Ingress(), name + ".test"}, server{net.JoinHostPort(ip, nativePort), name + ".native"}}
		both.process.await(t)
		both.native.await(t)
		pairs = append(pairs, both)
	}
	return cluster.Any(), pairs
}

// build runs a compiler, and returns the native program.
func build(t *testing.T, dir, compiler string, args ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "server")
	cmd := exec.CommandContext(t.Context(), compiler, append(args, "-o", program)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build in %s: %v\n%s", dir, err, out)
	}
	return program
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
