package e2e

import (
	"bufio"
	"errors"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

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
