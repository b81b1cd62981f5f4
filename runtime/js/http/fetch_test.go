package jshttp_test

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/provider/http"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestMessages(t *testing.T) { jstest.Suite(t, "testdata/messages.js") }

func TestFetch(t *testing.T) {
	jstest.Suite(t, "testdata/fetch.js", jstest.App{Session: newUpstream(t).session, Spec: runtime.Spec{MemoryLimit: 32 << 20}})
}

// upstream is a server that guests reach with the node's client, under the names a.test and b.test.
type upstream struct {
	*httptest.Server

	client *httpclient.Client
	notes  chan struct{} // has a token for each request of /note
}

func newUpstream(t *testing.T) *upstream {
	t.Helper()
	client, err := httpclient.New(httpclient.Config{})
	if err != nil {
		t.Fatal(err)
	}
	u := &upstream{client: client, notes: make(chan struct{}, 10)}
	u.Server = httptest.NewServer(u.routes())
	t.Cleanup(u.Close)
	return u
}

func (u *upstream) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/describe", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"method": r.Method, "header": r.Header, "body": string(body), "length": r.ContentLength,
		})
	})
	mux.HandleFunc("/redirect", func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.FormValue("status"))
		_, _ = io.Copy(io.Discard, r.Body)
		http.Redirect(w, r, r.FormValue("to"), status)
	})
	mux.Handle("/circle", http.RedirectHandler("/circle", http.StatusFound))
	mux.HandleFunc("/gzip", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		packer := gzip.NewWriter(w)
		_, _ = io.WriteString(packer, "unpacked")
		_ = packer.Close()
	})
	mux.HandleFunc("/zeros", func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.FormValue("size"))
		_, _ = w.Write(make([]byte, size))
	})
	mux.HandleFunc("/echo", echo)
	var three sync.WaitGroup
	three.Add(3)
	mux.HandleFunc("/three", func(w http.ResponseWriter, _ *http.Request) {
		three.Done()
		three.Wait()
		w.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc("/hang", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("begin") {
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	})
	mux.HandleFunc("/cut", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "5") })
	mux.HandleFunc("/note", func(http.ResponseWriter, *http.Request) { u.notes <- struct{}{} })
	return mux
}

func echo(w http.ResponseWriter, r *http.Request) {
	control, buffer := http.NewResponseController(w), make([]byte, 100)
	for err := control.EnableFullDuplex(); err == nil; {
		var n int
		n, err = r.Body.Read(buffer)
		_, _ = w.Write(buffer[:n])
		_ = control.Flush()
	}
}

func (u *upstream) session() *capability.Session {
	grant := &capability.Grant{
		CapabilityId: "http", ProviderType: capability.TypeHTTP,
		Permissions: []string{"http:domain:" + u.Listener.Addr().String(), capability.HTTPAsk},
	}
	return capability.NewSession(capability.Caller{Name: "test"}, []*capability.Grant{grant}, u, u)
}

func (u *upstream) Find(capability.Call) (any, error) { return u, nil }

func (u *upstream) Do(ctx context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	r.URL = strings.NewReplacer("http://a.test/", u.URL+"/", "http://b.test/", u.URL+"/").Replace(r.URL[:14]) + r.URL[14:]
	return u.client.Do(ctx, r)
}

func (*upstream) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (*upstream) Called(context.Context, string, string, string, capability.Status, time.Duration) {}
func (*upstream) Denied(capability.Caller, string, string, *capability.Error)                      {}
func (*upstream) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error)     {}
func (*upstream) Dropped(capability.Caller)                                                        {}
