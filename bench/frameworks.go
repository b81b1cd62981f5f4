package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// observed is a URL and the process that computes its answers.
type observed struct {
	url string
	pid int
}

func (s observed) used(b *bench) time.Duration {
	t, err := rig.CPUTime(s.pid)
	if err != nil {
		b.Fatal(err)
	}
	return t
}

// turn returns the CPU time and the duration of a request, for one client.
func (s observed) turn(b *bench, path string, length time.Duration) (cpu, took time.Duration) {
	before, began, count := s.used(b), time.Now(), time.Duration(0)
	for ; time.Since(began) < length; count++ {
		if err := getOK(s.url + path); err != nil {
			b.Fatal(err)
		}
	}
	return (s.used(b) - before) / count, time.Since(began) / count
}

// compareCPU reports the medians of turns, after two in which V8 compiles.
func compareCPU(b *bench, what string, most float64, path string, ours, peer observed) {
	var cpu, took [2][]time.Duration
	for round := range 7 {
		for n, s := range []observed{ours, peer} {
			if c, t := s.turn(b, path, time.Second); round >= 2 {
				cpu[n], took[n] = append(cpu[n], c), append(took[n], t)
			}
		}
	}
	b.Logf("  %s takes %v, and %v in the peer", what, quantile(took[0], 0.5), quantile(took[1], 0.5))
	report(b, "CPU for "+what, quantile(cpu[0], 0.5), 0, "")
	report(b, "the same, compared to the peer", quantile(cpu[0], 0.5).Seconds()/quantile(cpu[1], 0.5).Seconds(), most, "times")
}

// deployBeside runs an app on a new node, and with a script of Node.js.
func deployBeside(b *bench, f rig.Frameworks, app, script string) (n *rig.Node, ours, peer observed) {
	dir := f.Build(b, app)
	address, pid := f.Serve(b, app, script)
	if script == rig.InWorkerd || script == counterPeer {
		pid, _ = strconv.Atoi(strings.TrimSpace(runIn(b, dir, "pgrep", "-P", fmt.Sprint(pid), "workerd"))) // 0 has no threads
		n = deployFramework(b, b.product, dir)
	} else {
		n = deployServer(b, b.product, dir)
	}
	return n, observe(n), observed{"http://" + address, pid}
}

func observe(n *rig.Node) observed { return observed{"http://" + n.IP + ":8080", n.PID()} }

// deployFramework deploys a directory to a new node.
func deployFramework(b *bench, product rig.Product, dir string) *rig.Node {
	n := product.Form(b, 1).Any()
	n.JSON(new(any), "deploy", "--timeout", "5m", dir)
	return n
}

// deployServer does that for a server for Node.js, with the app file that init writes.
func deployServer(b *bench, product rig.Product, dir string) *rig.Node {
	runIn(b, dir, "sh", "-c", `rm -f wasmatrix.yaml && "$0" init`, product.Client)
	return deployFramework(b, product, dir)
}

func reuseGuests(n *rig.Node) {
	n.JSON(new(any), "update", "--http-reuse", "--timeout", "5m", n.PS()[0].Name)
}

var (
	workerFrameworks = strings.Fields("sveltekit next astro nuxt react-router tanstack")
	nodeServers      = []struct{ dir, what string }{
		{"ejs", "a page of Express with EJS"},
		{"express", "a page of Express with middleware and SQLite"},
		{"orm", "50 rows from Fastify with Prisma"},
	}
)

func renderPages(b *bench) {
	f := rig.InstallFrameworks(b)
	for _, app := range workerFrameworks {
		n, ours, peer := deployBeside(b, f, app, rig.InWorkerd)
		ours.turn(b, "/", time.Second)
		fresh, _ := ours.turn(b, "/", time.Second)
		report(b, "CPU for a page of "+app+" in a fresh guest", fresh, 0, "")
		reuseGuests(n)
		compareCPU(b, "a page of "+app+" with http-reuse", map[string]float64{"sveltekit": 2.5, "next": 4}[app], "/", ours, peer)
		n.Kill()
	}
}

func useLibraries(b *bench) {
	_, ours, peer := deployBeside(b, rig.InstallFrameworks(b), "libraries", rig.InWorkerd)
	compareCPU(b, "a login with bcryptjs", 1, "/login", ours, peer)
	compareCPU(b, "a picture from resvg", 0, "/picture", ours, peer)
}

func serveBesideNode(b *bench) {
	f := rig.InstallFrameworks(b)
	for _, app := range nodeServers {
		n, ours, peer := deployBeside(b, f, app.dir, "server.js")
		compareCPU(b, app.what, 0, "/", ours, peer)
		if app.dir == "express" { // it has WebSockets
			idleSockets(b, n, ours.url)
		}
		n.Kill()
	}
}

// deployLargeBundle deploys many copies of React's renderer.
func deployLargeBundle(b *bench) {
	file := filepath.Join(rig.InstallFrameworks(b).Build(b, ""), "large.js")
	var source strings.Builder
	for n := range 56 {
		fmt.Fprintf(&source, "import './node_modules/react-dom/cjs/react-dom-server.browser.production.js?%d';\n", n)
	}
	source.WriteString(`export default { fetch: () => new Response('large\n') }`)
	if err := os.WriteFile(file, []byte(source.String()), 0o600); err != nil {
		b.Fatal(err)
	}
	c := b.formed(1)
	began := time.Now()
	cmd := c.Any().Command(context.Background(), "run", "--http", "/large", "--memory", "256MiB", "--timeout", "5m", file)
	if output, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, output)
	}
	awaitAnswers(b, c, "large", "large")
	report(b, "a bundle of 10 MB, from the source to its answer", time.Since(began), 0, "")
	report(b, "the most memory of that command", float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)/1024, 500, "MiB")
}
