package process_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// servers defines serve, which starts a server that answers with its port and runs its query.
const servers = `globalThis.all = {};
globalThis.serve = (port, host) => all[port] = require('node:http').createServer((q, r) => {
	(0, eval)(decodeURIComponent(q.url.slice(2)));
	r.end(String(port));
}).listen(port, host);
process.on('SIGTERM', () => process.exit());
`

// answer runs code in the server that gets the requests, and returns its port or an error.
func answer(t *testing.T, process *live.Guest, code string) string {
	t.Helper()
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/?"+code, http.NoBody), recorder{httptest.NewRecorder()}
	if err := process.Serve(t.Context(), w, r); err != nil {
		return err.Error()
	}
	return w.Body.String()
}

// The first listener got the requests, even an admin server on loopback.
func TestFirstVisitorReachesThePublicServer(t *testing.T) {
	for _, c := range []struct{ port, source, want, doubt string }{
		{"", `serve(9090, '127.0.0.1'); serve(3000)`, "3000", ""},
		{"", `serve(9090, '::1'); setTimeout(serve, 500, 3000, '0.0.0.0')`, "3000", ""},
		{"", `serve(0); serve(3000)`, "3000", ""},
		{"", `serve(3000, 'localhost')`, "3000", ""},
		{"3000", `serve(9090); serve(3000, 'localhost')`, "3000", ""},
		{"", `serve(9090); serve(3000)`, "9090", "ports 9090 and 3000"},
	} {
		env := map[string]string{}
		if c.port != "" {
			env["PORT"] = c.port
		}
		var got, doubt string
		output := serve(t, servers+c.source, env, func(process *live.Guest) {
			got = answer(t, process, "")
			if err := process.Doubt(); err != nil {
				doubt = err.Error()
			}
		})
		if got != c.want || (doubt == "") != (c.doubt == "") || !strings.Contains(doubt, c.doubt) {
			t.Errorf("%+v: got %q and the doubt %q\n%s", c, got, doubt, output)
		}
	}
}

func TestLoopbackServerKeepsNoVisitorsOfAPublicOne(t *testing.T) {
	serve(t, servers+`serve(9090, 'localhost')`, nil, func(process *live.Guest) {
		for _, step := range [][2]string{
			{"serve(3000)", "9090"},
			{"all[3000].close()", "3000"}, // although the first connection is idle
		} {
			if got := answer(t, process, step[0]); got != step[1] {
				t.Errorf("%s: got %q, want %q", step[0], got, step[1])
			}
		}
		if got := answer(t, process, ""); got != live.ErrUnseen.Error() {
			t.Errorf("after the public server has closed, got %q", got)
		}
	})
}
