package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// copiesOfAProcess compares two copies of a Node.js server with one on three nodes, and with as
// many workers of Node.js itself.
func copiesOfAProcess(b *bench) {
	source := filepath.Join(b.root, "bench", "testdata", "copies")
	c := b.product.WithJavaScript(b).Form(b, 3)
	b.threeVoters(c)
	deploy := func(app string, count int, flags ...string) {
		c.Any().JSON(new(any), slices.Concat([]string{"deploy", "--yes", "--set", "APP=" + app, "--set", fmt.Sprint("COUNT=", count)},
			flags, []string{source})...)
	}
	hostOf := func(app string) *rig.Node {
		return c.Get(c.Any().PS("--status", "running", "--filter", app+".web")[0].NodeName)
	}
	urlOf := func(app string) string { return "http://" + hostOf(app).Ingress() + "/" + app }
	deploy("one", 1)
	deploy("two", 2)
	one, two := urlOf("one"), urlOf("two")
	servers := []string{one, two, startWorkers(b, source, 1), startWorkers(b, source, 2)}
	for _, page := range []struct {
		path, what string
		least      float64
	}{{"/mixed", "with 5 % writes", 1.6}, {"/computed", "that only compute", 1.8}} {
		turns := make([][]latency, len(servers))
		for range 5 {
			for n, server := range servers {
				turns[n] = append(turns[n], askFor(b, time.Second, server+page.path, workConns))
			}
		}
		rate := func(n int) float64 { return median(turns[n]).rate }
		b.reportLeast(fmt.Sprintf("pages %s: %.0f per second with two copies, compared to one's %.0f", page.what, rate(1), rate(0)),
			rate(1)/rate(0), page.least)
		report(b, fmt.Sprintf("the same in Node.js: %.0f with two workers, compared to one's %.0f", rate(3), rate(2)),
			rate(3)/rate(2), 0, "times")
	}
	for n, what := range []string{"one copy", "two copies", "one worker of Node.js", "two workers of Node.js"} {
		waits := besideSlowRequest(b, servers[n])
		report(b, fmt.Sprintf("small requests beside one that computes for 5 s, %s: the longest wait is %s; p99", what,
			show(slices.Max(waits), "")), quantile(waits, 0.99), map[int]time.Duration{1: 100 * time.Millisecond}[n], "")
	}
	redeploy := func(app string, count int, most time.Duration) {
		waits := visitWhile(b, urlOf(app)+"/mixed", func() {
			for version := range 3 {
				deploy(app, count, "--set", fmt.Sprint("VERSION=", version+1))
			}
		})
		report(b, fmt.Sprintf("longest wait of %d requests in three deploys, with a count of %d", len(waits), count),
			slices.Max(waits), most, "")
	}
	redeploy("one", 1, 0)
	redeploy("two", 2, 250*time.Millisecond)
	memoryOfCopies(b, source)
}

// startWorkers runs the server in Node.js. The workers end with their primary.
func startWorkers(b *bench, source string, workers int) (url string) {
	address := freeport.Addr(b)
	host, port, _ := net.SplitHostPort(address) // it has both
	cmd := exec.Command("node", filepath.Join(source, "server.js"))
	cmd.Env = append(os.Environ(), "HOST="+host, "PORT="+port, fmt.Sprint("WORKERS=", workers),
		"DATABASE="+filepath.Join(b.TempDir(), "posts.db"))
	runNative(b, cmd, (*exec.Cmd).Start)
	rig.Wait(b, "Node.js", time.Minute, func() error { return getOK("http://" + address + "/small") })
	return "http://" + address
}

func besideSlowRequest(b *bench, server string) []time.Duration {
	return visitWhile(b, server+"/small", func() {
		if err := getOK(server + "/slow"); err != nil {
			b.Errorf("the slow request: %v", err)
		}
	})
}

// visitWhile sends 200 requests a second while a function runs, whether earlier ones are answered
// or not. It returns how long each has taken. None may fail.
func visitWhile(b *bench, url string, work func()) []time.Duration {
	var (
		waits    []time.Duration
		mu       sync.Mutex // guards waits
		requests sync.WaitGroup
	)
	done := make(chan struct{})
	requests.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ; {
			select {
			case <-done:
				return
			case <-tick:
			}
			requests.Go(func() {
				began := time.Now()
				if err := getOK(url); err != nil {
					b.Errorf("a request has failed: %v", err)
				}
				mu.Lock()
				defer mu.Unlock()
				waits = append(waits, time.Since(began))
			})
		}
	})
	func() {
		defer requests.Wait()
		defer close(done) // also if the figure fails
		work()
	}()
	return waits
}

// memoryOfCopies scales an app on a node that has compiled its code already.
func memoryOfCopies(b *bench, source string) {
	n := b.product.WithJavaScript(b).Form(b, 1).Any()
	n.JSON(new(any), "deploy", "--yes", "--set", "APP=shop", "--set", "COUNT=0", source)
	var pss [3]float64
	for count := range pss {
		if count > 0 {
			n.JSON(new(any), "app", "scale", "shop.web", fmt.Sprint(count))
			askFor(b, time.Second, "http://"+n.Ingress()+"/shop/mixed", workConns)
		}
		settle(3 * time.Second)
		pss[count] = float64(ownPSS(b, n)) / mib
	}
	report(b, "memory (PSS) of the first copy", pss[1]-pss[0], 0, "MiB")
	report(b, "the same of the second one", pss[2]-pss[1], pss[1]-pss[0], "MiB")
}
