//go:build all

package gobuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// listensAsTold starts a server for each argument. Each answers with its address.
const listensAsTold = `package main

import ("crypto/tls"; "net"; "net/http"; "net/netip"; "os"; "strings"; "time")

func main() {
	for _, word := range os.Args[1:] {
		if word == "later" {
			time.Sleep(500 * time.Millisecond)
			continue
		}
		var l net.Listener
		if address, ok := strings.CutPrefix(word, "typed="); ok {
			l, _ = net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)))
		} else if address, ok := strings.CutPrefix(word, "mutual="); ok {
			l, _ = net.Listen("tcp", address)
			l = struct{ net.Listener }{tls.NewListener(l, &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert})}
		} else {
			l, _ = net.Listen("tcp", word)
		}
		go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Write([]byte(word))
			if r.URL.Path == "/close" {
				l.Close()
			}
		}))
	}
	select {}
}
`

// listenerCases has the arguments of listensAsTold, and the server for visitors or else "".
var listenerCases = [][2]string{
	{"127.0.0.1:9090 :3000", ":3000"},
	{"localhost:9090 later 0.0.0.0:3000", "0.0.0.0:3000"},
	{"typed=127.0.0.1:9090 typed=0.0.0.0:3000", "typed=0.0.0.0:3000"},
	{":6060 localhost:3000", "localhost:3000"},
	{":0 :3000", ":3000"},
	{":9090 :3000", ""},
}

const unclear = "set the variable PORT"

func compileServers(t *testing.T, kind Kind) (*runtime.Engine, *runtime.Module) {
	t.Helper()
	engine, err := jstest.Engine()
	if err != nil {
		t.Fatal(err)
	}
	code := build(t, project(t, map[string]string{"go.mod": goMod, "main.go": listensAsTold}), kind)
	hash := fmt.Sprintf("%x", sha256.Sum256(code))
	module, err := engine.Compile(t.Context(), hash, func(context.Context) ([]byte, error) { return code, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(module.Release)
	return engine, module
}

type recorder struct{ *httptest.ResponseRecorder }

func (recorder) Accept() (io.ReadWriteCloser, error) { return nil, http.ErrNotSupported }

// The first listener got the requests, even an admin server on loopback.
func TestVisitorsOfAProcessReachItsPublicServer(t *testing.T) {
	t.Parallel()
	engine, module := compileServers(t, Process)
	for _, c := range listenerCases {
		t.Run(c[0], func(t *testing.T) {
			var output bytes.Buffer
			process := &runtime.Process{Guest: live.New()}
			defer process.Close()
			guest, err := engine.Instantiate(t.Context(), module, runtime.Spec{
				Args: strings.Fields("app " + c[0]), MemoryLimit: 128 << 20, Stderr: &output, Process: process,
				Session: jstest.OpenProviders(t, false).Session(),
			})
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan struct{})
			go func() { defer close(ended); guest.Run(t.Context()) }()
			t.Cleanup(func() { <-ended })
			select {
			case <-process.Listening():
			case <-ended:
				t.Fatalf("the process has ended: %s", &output)
			}
			if doubt := process.Doubt(); (doubt != nil) != (c[1] == "") {
				t.Fatalf("the doubt is %v", doubt)
			} else if doubt != nil {
				return
			}
			for _, want := range []string{c[1], ""} { // no other server inherits the visitors
				w := recorder{httptest.NewRecorder()}
				err := process.Serve(t.Context(), w, httptest.NewRequest(http.MethodGet, "/close", http.NoBody))
				if w.Body.String() != want {
					t.Errorf("got %q and %v, want %q", w.Body, err, want)
				}
			}
		})
	}
}

func TestVisitorsOfAPoolReachItsPublicServer(t *testing.T) {
	t.Parallel()
	engine, module := compileServers(t, Server)
	// A server that requires certificates of its clients answered everybody.
	for _, c := range append([][2]string{{"mutual=:3000", ""}, {"mutual=127.0.0.1:9090 :3000", ":3000"}}, listenerCases...) {
		why := unclear
		if strings.HasPrefix(c[0], "mutual") {
			why = "sets ClientAuth"
		}
		var output bytes.Buffer
		w := httptest.NewRecorder()
		guest, err := engine.Instantiate(t.Context(), module, runtime.Spec{
			Args: strings.Fields("app " + c[0]), MemoryLimit: 128 << 20, Stderr: &output,
			Request: httptest.NewRequest(http.MethodGet, "/", http.NoBody), Response: w,
		})
		if err != nil {
			t.Fatal(err)
		}
		exit := guest.Run(t.Context())
		if w.Body.String() != c[1] || strings.Contains(output.String(), why) != (c[1] == "") {
			t.Errorf("%s: got %q and %+v, want %q\n%s", c[0], w.Body, exit, c[1], &output)
		}
	}
}
