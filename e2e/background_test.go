//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The guest goes on until its client has paid, which it can only do after it has the answer.
func TestGuestsGoOnAfterTheirResponse(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	program := guest.ComponentC(t, "../runtime/testdata/components/after.c")
	for major := 1; major <= 2; major++ {
		host := fmt.Sprintf("http%d.test", major)
		id := c.Any().Run("--name", host, "--http", host+"/", "--capability", "kv=kv:read,kv:write", program)[0].InstanceID
		protocols := new(http.Protocols)
		protocols.SetHTTP1(major == 1)
		protocols.SetUnencryptedHTTP2(major == 2)
		transport := &http.Transport{Protocols: protocols}
		t.Cleanup(transport.CloseIdleConnections)
		ask := func(n *rig.Node, path, sent string) {
			t.Helper()
			r := request(t, http.MethodPost, "http://"+n.IP+":8080"+path, strings.NewReader(sent))
			r.Host = host
			resp, err := transport.RoundTrip(r)
			if err != nil {
				t.Fatalf("%s through %s: %v", path, n.Name, err)
			}
			defer resp.Body.Close()
			if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "accepted\n" || resp.ProtoMajor != major {
				t.Errorf("%s through %s, %s: %q, %v", path, n.Name, resp.Proto, body, err)
			}
		}
		logged := func(want string, count int) {
			t.Helper()
			rig.Wait(t, want, 20*time.Second, func() error {
				found := 0
				for _, entry := range c.Any().Logs(id) {
					if entry.Line == want {
						found++
					}
				}
				return rig.Want("such lines", found, count)
			})
		}
		for _, n := range c.Nodes() {
			ask(n, "/order", "")
			ask(n, "/read", "short")
		}
		logged("received 5 bytes", 2) // short bodies arrive before the guest starts
		logged("order saved", 0)
		ask(c.Any(), "/pay", "")
		logged("order saved", 2)
	}
}
