package process_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// recorder is a client that asks for no upgrade.
type recorder struct{ *httptest.ResponseRecorder }

func (recorder) Accept() (io.ReadWriteCloser, error) { return nil, http.ErrNotSupported }

// serve runs the server of a project while a client visits it, and returns its output.
func serve(t *testing.T, source string, env map[string]string, visit func(*live.Guest)) string {
	t.Helper()
	process, ended := &runtime.Process{Guest: live.New()}, make(chan struct{})
	var client sync.WaitGroup
	defer client.Wait()
	defer close(ended)
	client.Go(func() {
		select {
		case <-process.Listening():
		case <-ended:
			return
		}
		defer process.Post(live.Terminate, 0)
		visit(process.Guest)
	})
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{
		Source: source, Settings: script.Settings{Project: true}, Spec: runtime.Spec{Process: process, Env: env},
	})
	return output
}

// get sends a request with one header, and returns the status of its response.
func get(t *testing.T, process *live.Guest, name, value string) int {
	t.Helper()
	r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody), recorder{httptest.NewRecorder()}
	r.Header.Set(name, value)
	if err := process.Serve(t.Context(), w, r); err != nil {
		t.Error(err)
	}
	return w.Code
}

// express-session sets a secure cookie only on such a socket, unless the app trusts a proxy.
func TestSocketOfAProjectIsEncryptedForHTTPS(t *testing.T) {
	const source = `require('node:http').createServer((q, r) => r.end(console.log(q.socket.encrypted))).listen(1)`
	output := serve(t, source, nil, func(process *live.Guest) {
		for _, scheme := range []string{"https", "http", "HTTPS , http", "http, https"} {
			get(t, process, "X-Forwarded-Proto", scheme)
		}
	})
	if want := "true\nundefined\ntrue\nundefined\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

func TestOptionOfNodeSetsTheLimitForHeaders(t *testing.T) {
	const source = `const http = require('node:http');
		http.createServer((q, r) => r.end()).listen(1, () => console.log(http.maxHeaderSize))`
	for _, test := range []struct {
		options, output string
		status          int
	}{
		{"", "16384\n", http.StatusRequestHeaderFieldsTooLarge},
		{"--max-http-header-size=1 --max_http_header_size 32768 --trace-warnings", "32768\n", http.StatusOK},
		{"--max-http-header-size=100000", "is 100000, but a node refuses", http.StatusOK},
	} {
		output := serve(t, source, map[string]string{"NODE_OPTIONS": test.options}, func(process *live.Guest) {
			if got := get(t, process, "Cookie", strings.Repeat("x", 30_000)); got != test.status {
				t.Errorf("with %q: status %d, want %d", test.options, got, test.status)
			}
		})
		if !strings.Contains(output, test.output) {
			t.Errorf("with %q: the output is %q, want %q", test.options, output, test.output)
		}
	}
}

func TestResponseWithoutALengthReachesItsClient(t *testing.T) {
	const source = `require('node:http').createServer((q, r) => {
			r.removeHeader('Content-Length');
			r.removeHeader('Transfer-Encoding');
			r.end('body', () => console.log(/length|chunked/i.test(r._header)));
		}).listen(1)`
	output := serve(t, source, nil, func(process *live.Guest) {
		for range 2 {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody), recorder{httptest.NewRecorder()}
			err := process.Serve(t.Context(), w, r)
			if err != nil || w.Body.String() != "body" {
				t.Errorf("got %q and %v", w.Body, err)
			}
		}
	})
	if want := strings.Repeat("false\n", 2); output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

func TestObserversGetEntriesForRequestsAndConnections(t *testing.T) {
	const source = `const http = require('node:http'), seen = [];
		new (require('node:perf_hooks').PerformanceObserver)((list) => {
			for (const { name, detail } of list.getEntries())
				seen.push([name, detail.req?.url, detail.res?.statusCode, detail.host]);
			if (seen.length === 3) console.log(seen.map((one) => one.filter(Boolean)).sort().join(' '));
		}).observe({ entryTypes: ['http', 'net'] });
		const server = http.createServer((q, r) => r.writeHead(201).end()).listen(0, '127.0.0.1', () =>
			http.get({ host: '127.0.0.1', port: server.address().port, path: '/a' }, (r) => server.close(void r.resume())))`
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{Source: source})
	if want := "HttpClient,http://127.0.0.1/a,201 HttpRequest,/a,201 connect,127.0.0.1\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}
