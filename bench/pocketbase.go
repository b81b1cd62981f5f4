package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// pocketClients is how many clients send requests to PocketBase.
	pocketClients = 4
	// The two builds take short turns, because the speed of a virtual machine varies. PocketBase
	// stores its log after 200 requests, so a turn has a multiple of that number.
	pocketTurns, pocketRequests = 15, 400
	// droppedAfter is how long a node needs to drop a replaced version.
	droppedAfter = 50 * time.Second
)

// pocketBase measures the memory and CPU time of a large Go program, beside its native build.
func pocketBase(b *bench) {
	source := copyPocketBase(b)
	n := b.formed(1).Any()
	first := deployVersion(b, n, source, 1, nil)
	reportMemory(b, "peak of the compiler", rig.Memory{Anonymous: first.CompilersAnonymous, PSS: first.Compilers}, 250)
	one := idleMemory(b, n.PID())
	reportMemory(b, "the idle node with it", one, 100)

	ours := signInToPocketBase(b, n, n.Ingress(), n.PID())
	ours.cpuFor(b, 30, pocketClient.create) // one page
	reportMemory(b, "peak of node and compiler in a redeploy under load", deployVersion(b, n, source, 2, ours.list), 400)
	versions := max(3, b.versions) // like the first version, the last one serves no requests
	for version := 3; version <= versions; version++ {
		deployVersion(b, n, source, version, nil)
	}
	last := idleMemory(b, n.PID())
	reportMemory(b, fmt.Sprintf("the idle node after %d versions", versions), last, 0)
	report(b, "the same, compared to one", float64(last.Anonymous)/float64(one.Anonymous), 1.2, "times")

	native := nativePocketBase(b, source, n, ":3000", (*exec.Cmd).Start)
	reportMemory(b, "the idle native program", idleMemory(b, native.pid), 0)
	native.cpuFor(b, 30, pocketClient.create)
	compare := func(what string, ask func(pocketClient) error, most float64) {
		var own, theirs []time.Duration
		var ratios []float64
		for turn := range 1 + pocketTurns {
			a, c := ours.cpuFor(b, pocketRequests, ask), native.cpuFor(b, pocketRequests, ask)
			if turn > 0 { // in the first turn, heaps grow and connections open
				own, theirs, ratios = append(own, a), append(theirs, c), append(ratios, a.Seconds()/c.Seconds())
			}
		}
		slices.Sort(ratios)
		a, c := quantile(own, 0.5), quantile(theirs, 0.5)
		report(b, fmt.Sprintf("CPU for %s: %s, compared to native %s", what, show(a, ""), show(c, "")),
			ratios[pocketTurns/2], most, "times")
	}
	compare("a list", pocketClient.list, 2.2)
	compare("a create", pocketClient.create, 3)
}

func copyPocketBase(b *bench) (source string) {
	source = b.TempDir()
	if err := os.CopyFS(source, os.DirFS(filepath.Join(b.root, "e2e", "testdata", "pocketbase"))); err != nil {
		b.Fatal(err)
	}
	return source
}

// deployVersion deploys changed code, and returns the peaks of the node's memory. Meanwhile, it
// calls ask up to 20 times a second, unless that is nil.
func deployVersion(b *bench, n *rig.Node, source string, version int, ask func() error) (peak rig.Memory) {
	code := fmt.Appendf(nil, "package main\n\nfunc init() { println(%d) }\n", version)
	if err := os.WriteFile(filepath.Join(source, "version.go"), code, 0o600); err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var beside errgroup.Group
	repeat := func(every time.Duration, do func() error) {
		beside.Go(func() error {
			for range wake.Every(ctx, every) {
				if err := do(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	repeat(100*time.Millisecond, func() error {
		m, err := n.Memory()
		peak = rig.Memory{
			PSS: max(peak.PSS, m.PSS), Anonymous: max(peak.Anonymous, m.Anonymous),
			Compilers: max(peak.Compilers, m.Compilers), CompilersAnonymous: max(peak.CompilersAnonymous, m.CompilersAnonymous),
		}
		return err
	})
	if ask != nil {
		repeat(50*time.Millisecond, ask)
	}
	said, err := n.Command(ctx, "deploy", "--yes", "--timeout", "15m", source).CombinedOutput()
	stop()
	if failed := beside.Wait(); err != nil || failed != nil {
		b.Fatalf("deploy version %d: %v; meanwhile: %v\n%s", version, err, failed, said)
	}
	return peak
}

func idleMemory(b *bench, pid int) rig.Memory {
	settle(droppedAfter)
	m, err := rig.MemoryOf(pid)
	if err != nil {
		b.Fatal(err)
	}
	return m
}

func reportMemory(b *bench, what string, m rig.Memory, mostMiB int) {
	report(b, fmt.Sprintf("%s (PSS: %d MiB)", what, m.PSS/mib), int(m.Anonymous/mib), mostMiB, "MiB")
}

// nativePocketBase runs the native build beside a node, on whose host start starts it.
func nativePocketBase(b *bench, source string, beside *rig.Node, port string, start func(*exec.Cmd) error) pocketClient {
	dir, address := b.TempDir(), beside.IP+port
	runIn(b, source, "go", "build", "-o", filepath.Join(dir, "native"), ".")
	cmd := exec.Command(filepath.Join(dir, "native"), "serve", "--dev=false", "--dir", dir, "--http", address)
	runNative(b, cmd, start)
	return signInToPocketBase(b, beside, address, cmd.Process.Pid)
}

// pocketClient is the admin of a PocketBase.
type pocketClient struct {
	client         *http.Client
	address, token string
	pid            int // of the server
}

// signInToPocketBase waits for a server, and returns a client on the host of a node.
func signInToPocketBase(b *bench, from *rig.Node, address string, pid int) pocketClient {
	c := pocketClient{address: address, pid: pid, client: clientOn(b, from, 8*pocketClients)}
	var answer struct{ Token string }
	rig.Wait(b, "PocketBase", time.Minute, func() error {
		text, err := c.call(http.MethodPost, "_superusers/auth-with-password",
			`{"identity": "mia@example.com", "password": "only for this test"}`)
		return cmp.Or(err, json.Unmarshal(text, &answer))
	})
	c.token = answer.Token
	return c
}

// cpuFor returns the server's CPU time for one of several requests.
func (c pocketClient) cpuFor(b *bench, requests int, ask func(pocketClient) error) time.Duration {
	used := func() time.Duration {
		d, err := rig.CPUTime(c.pid)
		if err != nil {
			b.Fatal(err)
		}
		return d
	}
	before := used()
	var clients errgroup.Group
	clients.SetLimit(pocketClients)
	for range requests {
		clients.Go(func() error { return ask(c) })
	}
	if err := clients.Wait(); err != nil {
		b.Fatal(err)
	}
	return (used() - before) / time.Duration(requests)
}

func (c pocketClient) list() error {
	_, err := c.call(http.MethodGet, "notes/records", "")
	return err
}

func (c pocketClient) create() error {
	_, err := c.call(http.MethodPost, "notes/records", `{"title": "a note"}`)
	return err
}

func (c pocketClient) call(method, path, body string) ([]byte, error) {
	r, err := http.NewRequest(method, "http://"+c.address+"/api/collections/"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", c.token)
	resp, err := c.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return text, err
}
