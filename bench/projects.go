package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// nodeProject is a server for Node.js on a node of its own.
type nodeProject struct {
	dir  string
	node *rig.Node
}

// newNodeProject writes the app file for server.mjs. Without settings, the server is bundled.
func newNodeProject(b *bench, settings string) nodeProject {
	p := nodeProject{b.TempDir(), b.formed(1).Any()}
	p.write(b, "package.json", "{}")
	p.write(b, "wasmatrix.yaml", "app: app\ncomponents: {web: {module: server.mjs, process: true, http: /, "+settings+"}}\n")
	return p
}

func (p nodeProject) write(b *bench, name, content string) {
	name = filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		b.Fatal(err)
	}
}

// copyPackage installs a package under another name, and returns the number of its files.
func (p nodeProject) copyPackage(b *bench, name, as string) (files int) {
	const script = `mkdir -p node_modules && cp -R "$0" "node_modules/$1" && find "node_modules/$1" -type f | wc -l`
	if _, err := fmt.Sscan(runIn(b, p.dir, "sh", "-c", script, name, as), &files); err != nil {
		b.Fatal(err)
	}
	return files
}

func (p nodeProject) server() observed { return observe(p.node) }

// timed runs a command, and returns the time until the server answers with a version.
func (p nodeProject) timed(b *bench, version string, args ...string) time.Duration {
	began := time.Now()
	p.node.JSON(new(any), args...)
	awaitAnswer(b, p.server().url, version)
	return time.Since(began)
}

// redeployProjects changes a line in a project without packages, and in one with many.
func redeployProjects(b *bench) {
	const source = "import http from 'node:http';\nhttp.createServer((_, r) => r.end('%d\\n')).listen(process.env.PORT);\n"
	small, large := newNodeProject(b, "project: ."), newNodeProject(b, "project: .")
	hono, files := filepath.Join(javaScriptDir(b), "node_modules", "hono"), 0
	for files < 30_000 {
		files += large.copyPackage(b, hono, fmt.Sprint("copy", files))
	}
	var took [2][]time.Duration
	for version := range 1 + edits {
		for n, p := range []nodeProject{small, large} {
			p.write(b, "server.mjs", fmt.Sprintf(source, version))
			took[n] = append(took[n], p.timed(b, fmt.Sprint(version), "deploy", "--timeout", "5m", p.dir))
			settle(time.Second)
		}
	}
	b.Logf("  %d files of %d MiB; all rounds: %v", files, sizeOf(b, large.dir)/mib, took)
	again := quantile(took[1][1:], 0.5)
	report(b, "a project with 30,000 files: the first deploy", took[1][0], 0, "")
	report(b, "a changed line, until it answers", again, 0, "")
	report(b, "the same, compared to a project without packages", again.Seconds()/quantile(took[0][1:], 0.5).Seconds(), 3, "times")
	live := liveHeaps(b, small.node, large.node)
	report(b, "live heap of the node for those files, which are never read", live[1]-live[0], 0, "MiB")
	report(b, "resident memory, with what the upload has left free", ownMemory(b, large.node)-ownMemory(b, small.node), 0, "MiB")
}

// liveHeaps returns the MiB that idle nodes use just after they have collected their garbage, which
// they do every two minutes.
func liveHeaps(b *bench, nodes ...*rig.Node) []float64 {
	least := slices.Repeat([]float64{math.Inf(1)}, len(nodes))
	for range 130 {
		for i, n := range nodes {
			used, err := n.Metric("go_memstats_heap_alloc_bytes")
			if err != nil {
				b.Fatal(err)
			}
			least[i] = min(least[i], used/mib)
		}
		settle(time.Second)
	}
	return least
}

// compareProjectToBundle runs one server with Preact and Zod in both ways.
func compareProjectToBundle(b *bench) {
	both, from := []nodeProject{newNodeProject(b, "project: ."), newNodeProject(b, "")}, javaScriptDir(b)
	for _, p := range both {
		runIn(b, from, "cp", "server.mjs", "libraries.js", p.dir)
		for _, name := range []string{"preact", "preact-render-to-string", "zod"} {
			p.copyPackage(b, filepath.Join(from, "node_modules", name), name)
		}
		p.timed(b, "first", "deploy", "--timeout", "5m", p.dir)
	}
	compareCPU(b, "a page of a project; its peer is the bundle", 0, "/page", both[0].server(), both[1].server())
	compareCPU(b, "validating in a project", 0, "/validate", both[0].server(), both[1].server())
	var took [2][]time.Duration
	for range edits {
		for n, p := range both {
			took[n] = append(took[n], p.timed(b, "first", "app", "restart", "app"))
		}
	}
	report(b, "a restart of that project", quantile(took[0], 0.5), 0, "")
	report(b, "a restart of its bundle", quantile(took[1], 0.5), 0, "")
}
