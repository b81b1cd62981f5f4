//go:build all

package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

//test:nightly
func TestRequestsShareTheMemoryThatTheyUse(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("other systems don't tell which pages were written")
	}
	n := product.Form(t, 1, "--max-memory", "256MiB").Any()
	n.Run("--name", "app", "--http", "/", "--memory", "256MiB", guest.C(t, filepath.Join("..", "runtime", "testdata", "hoard.c")))
	rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, "/", "200 begun") })
	open := func(query string) *bufio.Reader {
		t.Helper()
		resp, err := http.Get("http://" + n.IP + ":8080/?" + query)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", query, resp.Status)
		}
		return bufio.NewReader(resp.Body)
	}

	// Each has 8 MiB of linear memory, and writes little of it.
	var light []*bufio.Reader
	for range 60 {
		light = append(light, open("stream=0"))
	}
	if err := answerHas(n, "/?hold=100", "200 begun"); err != nil {
		t.Fatal(err)
	}
	for _, stream := range light {
		_, _ = stream.Discard(stream.Buffered())
		if _, err := stream.ReadString('\n'); err != nil {
			t.Fatal("a stream has ended:", err)
		}
	}

	// Together these need twice the memory of the node.
	for range 25 {
		open("stream=20")
		if err := answerHas(n, "/", "200 begun"); err != nil {
			t.Fatal(err)
		}
	}
	rig.Wait(t, "the warning and the reason", time.Minute, func() error {
		if logs := n.CLI("logs", "app"); !strings.Contains(logs.Stdout+logs.Stderr, "GET /: the node is short of memory") {
			return errors.New("the log has no reason")
		}
		return rig.Want("warnings", strings.Count(n.CLI("status", "-o", "table").Stdout, "node n1 is short of memory"), 1)
	})
}

// The component echoes the body of a request for as long as that stays open.
//
//test:nightly
func TestComponentHoldsMoreStreamsThanGuestsMayCompute(t *testing.T) {
	t.Parallel()
	module := guest.ComponentC(t, filepath.Join("..", "runtime", "testdata", "components", "handler.c"))
	n := product.Form(t, 1, "--max-memory", "256MiB").Any()
	n.Run("--name", "fresh", "--http", "/fresh", "--memory", "256MiB", module)
	n.Run("--name", "reused", "--http", "/reused", "--http-reuse", "--memory", "256MiB", module)
	begin := strings.Repeat(" ", 64<<10) + "first\n" // a node reads shorter bodies before it starts a guest
	client := &http.Client{Timeout: 5 * time.Minute}
	var echoes []func()
	for _, path := range []string{"/fresh", "/reused"} {
		rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, path, "201") })
		for range 200 {
			body, send := io.Pipe()
			t.Cleanup(func() { _ = send.Close() })
			resp, err := client.Post("http://"+n.IP+":8080"+path, "text/plain", io.MultiReader(strings.NewReader(begin), body))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = resp.Body.Close() })
			echoes = append(echoes, func() {
				var first, second string
				_, sendErr := io.WriteString(send, "second\n")
				if _, err := fmt.Fscan(resp.Body, &first, &second); sendErr != nil || err != nil || second != "second" {
					t.Fatalf("%s: %s, %q and %q: %v, %v", path, resp.Status, first, second, sendErr, err)
				}
			})
		}
		if err := answerHas(n, path, "201"); err != nil {
			t.Fatal(err)
		}
	}
	for _, echo := range echoes {
		echo()
	}
}

func TestStopReleasesGuestsThatWaitForMemory(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1, "--max-memory", "64MiB").Any()
	run := func(name string) {
		n.Run("--name", name, "--http", "/", "--memory", "64MiB", guest.C(t, filepath.Join("..", "runtime", "testdata", "hoard.c")))
		rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(n, "/", "200 begun") })
	}
	run("first")
	stream, err := http.Get("http://" + n.IP + ":8080/?stream=30")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	waited := make(chan error, 1)
	go func() { waited <- answerHas(n, "/?hold=30", "50") }() // 502 from the stop, or 503 after 10 s
	rig.Wait(t, "a guest that waits", time.Minute, func() error {
		return rig.Want("warnings", strings.Count(n.CLI("status", "-o", "table").Stdout, "is short of memory"), 1)
	})
	if stop := n.CLI("stop", "first"); stop.Code != 0 {
		t.Fatal(stop)
	}
	if err := <-waited; err != nil {
		t.Error(err)
	}
	run("second")
	if err := answerHas(n, "/?hold=50", "200 begun"); err != nil {
		t.Error("the stopped guests still count:", err)
	}
}

func TestClientLearnsThatMemoryIsShort(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1, "--max-memory", "64MiB")
	n, module := c.Get("n1"), guest.C(t, filepath.Join("..", "runtime", "testdata", "hoard.c"))
	n.Run("--name", "app", "--http", "/", "--memory", "64MiB", module)
	n.Run("--name", "other", "--memory", "40MiB", guest.C(t, filepath.Join("..", "agent", "testdata", "actor.c")),
		"--", "sleep", "600000")
	c.Node("n2").Start("--join", n.Gossip()) // it passes its requests on
	c.WaitFormed(2)
	for _, asked := range c.Nodes() {
		rig.Wait(t, "an answer", time.Minute, func() error { return answerHas(asked, "/", "200 begun") })
		if err := answerHas(asked, "/?hold=30", "503 the service is short of memory"); err != nil {
			t.Error(err)
		}
	}
}
