//go:build all

package conversations

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// maxBody is the setting http-max-body of both processes.
const maxBody = 2 << 30

// checkMaxBody announces bodies at the limit and above it, to a server that refuses them.
func checkMaxBody(t *testing.T, ways []way) {
	t.Helper()
	for _, w := range ways {
		for size, want := range map[int64]string{maxBody: "401", maxBody + 1: "413"} {
			conn, err := net.Dial("tcp", w.addr)
			must(t, err)
			_, err = fmt.Fprintf(conn, "PUT / HTTP/1.1\r\nHost: go.test\r\nX-Script: head:401\r\nContent-Length: %d\r\n\r\n", size)
			must(t, err)
			if got, err := bufio.NewReader(patient{conn}).ReadString('\n'); !strings.Contains(got, want) {
				t.Errorf("%s, a body of %d bytes gets %q, %v; want status %s", w.name, size, got, err, want)
			}
			must(t, conn.Close())
		}
	}
}

// weighing is an endless body that calls a function after each 64 MiB.
type weighing struct {
	read  int
	weigh func()
}

func (w *weighing) Read(p []byte) (int, error) {
	if w.read += len(p); w.read > 64<<20 {
		w.read = 0
		w.weigh()
	}
	clear(p)
	return len(p), nil
}

//test:large
func TestLargeBodyStreamsWithLittleMemory(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("sends gigabytes; run `make large`")
	}
	cluster, ways := start(t)
	for _, server := range servers {
		for _, w := range ways[server] {
			if w.name != throughAnother {
				continue
			}
			var most atomic.Uint64
			body := &weighing{weigh: func() {
				for _, n := range cluster.Nodes() {
					used, err := n.RSS()
					if err != nil {
						t.Error(err)
					}
					most.Store(max(most.Load(), used))
				}
			}}
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+w.addr, io.LimitReader(body, maxBody))
			must(t, err)
			r.Host, r.ContentLength, r.Header = server+".test", maxBody, http.Header{"X-Id": {"large"}, "X-Script": {"count"}}
			resp, err := http.DefaultClient.Do(r)
			must(t, err)
			got, err := io.ReadAll(resp.Body)
			must(t, resp.Body.Close())
			used := most.Load() >> 20
			t.Logf("%s: a node has used up to %d MiB", server, used)
			if err != nil || string(got) != strconv.Itoa(maxBody) || used > 512 {
				t.Errorf("%s: got %s, %q, %v, with %d MiB", server, resp.Status, got, err, used)
			}
		}
	}
}
