//go:build all

package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// A guest passes on a stream of events, as for a language model. Its client uses another node.
//
//test:long
//test:nightly
func TestEventStreamsLastThroughTwoNodes(t *testing.T) {
	t.Parallel()
	const events, every = 61, time.Second
	var sent atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		tick := time.NewTicker(every)
		defer tick.Stop()
		for r.Context().Err() == nil && sent.Load() < events {
			fmt.Fprintf(w, "data: %d\n\n", sent.Add(1))
			_ = http.NewResponseController(w).Flush()
			<-tick.C
		}
	}))
	defer server.Close()
	c := product.Form(t, 2)
	started := c.Any().Run("--name", "chat", "--http", "/", "--env", "OTHER="+server.URL,
		"--capability", "http=http:request,http:domain:"+strings.TrimPrefix(server.URL, "http://"),
		guest.C(t, filepath.Join("testdata", "cgi.c")))[0]
	client := c.Nodes()[0]
	if client.Name == started.NodeName {
		client = c.Nodes()[1]
	}
	resp, err := http.DefaultClient.Do(request(t, http.MethodGet, "http://"+client.IP+":8080/?ask", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	received := int64(0)
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if !strings.HasPrefix(lines.Text(), "data: ") {
			continue
		}
		received++
		if late := sent.Load() - received; late > 10 {
			t.Fatalf("event %d arrives after %d others were sent", received, late)
		}
	}
	if received != events {
		t.Errorf("%d of %d events arrived", received, events)
	}
}

// Guests often hide why a request failed.
func TestLogsExplainFailedRequests(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	id := n.Run("--name", "asks", "--restart", "never", "--capability", "http=http:request,http:domain:127.0.0.1:1", caller(t), "--",
		"fetch", "http://127.0.0.1:1/refused?token=secret", "fetch", "http://127.0.0.1:2/denied",
		"via", "other", "fetch", "http://127.0.0.1:3/unknown")[0].InstanceID
	for _, want := range []string{
		"outgoing request failed: GET http://127.0.0.1:1/refused: request to 127.0.0.1: dial tcp 127.0.0.1:1: connect: connection refused",
		`outgoing request failed: GET http://127.0.0.1:2/denied: the grant of capability "http" lacks permission http:domain:127.0.0.1 (port 2)`,
		`outgoing request failed: GET http://127.0.0.1:3/unknown: this instance has no grant of capability "other"; ` +
			"allow it with: wasmatrix capability grant asks other=http:request,http:domain:127.0.0.1:3",
	} {
		waitPrinted(t, n, id, want, 0)
	}
}
