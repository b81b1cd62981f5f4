package process_test

import (
	"io"
	"net/http"
	"net/http/httptest"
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

// express-session sets a secure cookie only on such a socket, unless the app trusts a proxy.
func TestSocketOfAProjectIsEncryptedForHTTPS(t *testing.T) {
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
		for _, scheme := range []string{"https", "http", "HTTPS , http", "http, https"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody)
			r.Header.Set("X-Forwarded-Proto", scheme)
			if err := process.Serve(t.Context(), recorder{httptest.NewRecorder()}, r); err != nil {
				t.Error(err)
			}
		}
	})
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{
		Source:   `require('node:http').createServer((q, r) => r.end(console.log(q.socket.encrypted))).listen(1)`,
		Settings: script.Settings{Project: true}, Spec: runtime.Spec{Process: process},
	})
	if want := "true\nundefined\ntrue\nundefined\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}
