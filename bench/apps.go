package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// edits is how many versions of an app are deployed one after another.
	edits = 7
	// appRounds is how often an app starts in a new cluster.
	appRounds = 5
	// moreApps is how many apps start beside the first one.
	moreApps = 10
	// startPatience is how long a first compilation may take on a busy machine.
	startPatience = 2 * time.Minute
)

// startFirstApp measures the first compilation of the engine that components in JavaScript contain.
func startFirstApp(b *bench) {
	app := javaScriptApp(b, "first")
	stock := filepath.Join(b.TempDir(), "stock")
	runIn(b, filepath.Join(b.root, "bench", "testdata", "stock"), "go", "build", "-o", stock, ".")
	var took, alone []time.Duration
	for range appRounds {
		compiled, err := time.ParseDuration(strings.TrimSpace(runIn(b, b.root, stock, app)))
		if err != nil {
			b.Fatal(err)
		}
		alone = append(alone, compiled)
		c := b.formed(1)
		began := time.Now()
		serveApp(c, "app", app)
		awaitAnswers(b, c, "app", "first")
		took = append(took, time.Since(began))
		c.Any().Kill()
	}
	b.Logf("  all rounds: %v; stock wazero: %v", took, alone)
	ours, theirs := quantile(took, 0.5), quantile(alone, 0.5)
	report(b, "first JavaScript component of a node until it answers", ours, 0, "")
	report(b, "the same, compared to the time that stock wazero needs to compile it", float64(ours)/float64(theirs), 1.3, "times")
}

func updateApps(b *bench) {
	c := b.formed(3)
	timeUpdates(b, c, "JavaScript", 500*time.Millisecond, javaScriptApp)
	timeUpdates(b, c, "Python", time.Second, pythonApp)
}

func serveApp(c *rig.Cluster, name, wasm string, flags ...string) {
	flags = append(flags, "--name", name, "--http", "/"+name, "--timeout", startPatience.String(), wasm)
	c.Any().Run(flags...)
}

// awaitAnswers waits until an app answers with a version on all nodes that run.
func awaitAnswers(b *bench, c *rig.Cluster, name, version string) {
	for _, n := range c.Running() {
		awaitAnswer(b, "http://"+n.IP+":8080/"+name, version)
	}
}

// awaitAnswer asks more often than [rig.Wait], whose pauses would be part of the figures.
func awaitAnswer(b *bench, url, version string) {
	for began := time.Now(); ; settle(10 * time.Millisecond) {
		err := answer(url, version)
		if err == nil {
			return
		}
		if time.Since(began) > startPatience {
			b.Fatalf("%s: %v", url, err)
		}
	}
}

func answer(url, version string) error {
	resp, err := http.Get(url)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return rig.Want("the answer", resp.Status+" "+string(body), "200 OK "+version+"\n")
}

// timeUpdates measures updates to edited programs.
func timeUpdates(b *bench, c *rig.Cluster, language string, most time.Duration, build func(b *bench, version string) string) {
	name := strings.ToLower(language)
	serveApp(c, name, build(b, "0"), "--count", "3")
	var took []time.Duration
	for n := range edits {
		version := fmt.Sprint(n + 1)
		app := build(b, version)
		began := time.Now()
		var replaced any
		c.Any().JSON(&replaced, "update", name, app)
		awaitAnswers(b, c, name, version)
		took = append(took, time.Since(began))
	}
	report(b, "update to an edited "+language+" component until it answers on three nodes", quantile(took, 0.5), most, "")
}

// editInDev measures what `wasmatrix dev` takes to reload a component.
func editInDev(b *bench) {
	file := filepath.Join(b.TempDir(), "app.wasm")
	copyFile(b, javaScriptApp(b, "0"), file)
	addr, _ := startDev(b, "--name", "app", "--http", "/app", file)
	url := addr + "/app"
	var took []time.Duration
	for n := range edits {
		version := fmt.Sprint(n)
		copyFile(b, javaScriptApp(b, version), file)
		began := time.Now()
		awaitAnswer(b, url, version)
		if n > 0 { // the first version runs already
			took = append(took, time.Since(began))
		}
	}
	report(b, "dev: JavaScript component changed until the new version answers", quantile(took, 0.5), 500*time.Millisecond, "")
}

// loseAppsHost measures how long an app is away if its host is lost.
func loseAppsHost(b *bench) {
	var took []time.Duration
	for range appRounds {
		c := b.formed(3)
		serveApp(c, "app", javaScriptApp(b, "first"))
		awaitAnswers(b, c, "app", "first")
		rig.Wait(b, "the other nodes to compile the app", startPatience, func() error {
			return rig.Want("ready nodes", len(c.Any().Inspect("app").ReadyNodes), 2)
		})
		host := c.Get(c.Any().PS()[0].NodeName)
		began := time.Now()
		host.Kill()
		awaitAnswers(b, c, "app", "first")
		took = append(took, time.Since(began))
		for _, n := range c.Running() {
			n.Kill()
		}
	}
	b.Logf("  all rounds: %v", took)
	report(b, "host lost until its JavaScript app answers elsewhere", quantile(took, 0.5), 5*time.Second, "")
}

// runMoreApps measures what another app costs while it is idle.
func runMoreApps(b *bench) {
	c := b.formed(1)
	n := c.Any()
	usage := func() (rss, disk float64) {
		settle(130 * time.Second) // an idle node collects its garbage every two minutes
		return float64(b.ownRSS(n)) / mib, float64(sizeOf(b, n.DataDir)) / mib
	}
	start := func(version string) {
		name := "app-" + version
		serveApp(c, name, javaScriptApp(b, version))
		awaitAnswers(b, c, name, version)
	}
	start("0")
	rss, disk := usage()
	var size int64
	for i := range moreApps {
		version := fmt.Sprint(i + 1)
		start(version)
		info, err := os.Stat(javaScriptApp(b, version))
		if err != nil {
			b.Fatal(err)
		}
		size = info.Size()
	}
	rssThen, diskThen := usage()
	report(b, "memory of another idle JavaScript app", (rssThen-rss)/moreApps, 5, "MiB")
	report(b, "disk space of another JavaScript app, beside its file", (diskThen-disk)/moreApps-float64(size)/mib, 5, "MiB")
}

// compileMeanwhile measures what requests notice of modules that are compiled in advance. In each
// round, a new node answers requests while it compiles the app of another node, and after that.
func compileMeanwhile(b *bench) {
	source := filepath.Join(b.root, "bench", "testdata", "hello.c")
	hello := b.built(guest.BuildC(context.Background(), source, "-mexec-model=reactor"))
	c := b.formed(1)
	serveApp(c, "app", javaScriptApp(b, "0"))
	var alone, meanwhile []latency
	for round := range httpRounds {
		n := c.Node(fmt.Sprint("new", round))
		n.Start("--join", c.Nodes()[0].IP, "--label", "host="+n.Name)
		c.WaitFormed(2)
		serveApp(c, n.Name, hello, "--constraint", "host="+n.Name)
		awaitAnswers(b, c, n.Name, "hello")
		url := "http://" + n.IP + ":8080/" + n.Name
		compiles := func() bool { return exec.Command("pgrep", "-P", fmt.Sprint(n.PID())).Run() == nil }
		measure := func(compiling bool) (turns []latency) {
			rig.Wait(b, "the compiler", startPatience, func() error { return rig.Want("running", compiles(), compiling) })
			ask(b, url, httpConns) // to warm up
			for range 3 {
				turns = append(turns, ask(b, url, httpConns))
			}
			if compiles() != compiling {
				b.Fatal("the compiler began or ended during a measurement")
			}
			return turns
		}
		meanwhile = append(meanwhile, measure(true)...)
		alone = append(alone, measure(false)...)
		var stopped any
		n.JSON(&stopped, "stop", n.Name)
		n.Leave(time.Minute)
	}
	before, now := median(alone).rate, median(meanwhile).rate
	report(b, "requests per second to a guest in C", before, 0, "")
	b.reportLeast("the same while a module is compiled in advance", now, 0.95*before)
}

func sizeOf(b *bench, dir string) (bytes int64) {
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			bytes += info.Size()
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return bytes
}

func copyFile(b *bench, from, to string) {
	content, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, content, 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
}

// edited writes a version of a program to a file, and returns its path.
func edited(b *bench, program, version string) string {
	dir := filepath.Join(b.root, "bench", "testdata", "apps")
	text, err := os.ReadFile(filepath.Join(dir, program))
	if err != nil {
		b.Fatal(err)
	}
	path := filepath.Join(b.TempDir(), program)
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), "VERSION", version)), 0o600); err != nil {
		b.Fatal(err)
	}
	return path
}

func javaScriptApp(b *bench, version string) string {
	return b.built(guest.BuildJavaScript(context.Background(), edited(b, "app.js", version)))
}

func pythonApp(b *bench, version string) string {
	return b.built(guest.BuildPython(context.Background(), guest.PythonCompiler, edited(b, "app.py", version)))
}
