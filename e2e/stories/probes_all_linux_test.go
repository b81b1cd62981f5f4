//go:build all

package stories

import (
	"compress/gzip"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The probes and the allowed differences are in e2e/testdata/process; see probe.go there.
func TestProcessAnswersAsOnLinux(t *testing.T) {
	t.Parallel()
	source, err := filepath.Abs("../testdata/process")
	must(t, err)
	servers, roots := startProbeServers(t)
	c := product.Precompiled(t, "run", "--process", source).FormOn(t, []rig.Host{{Env: []string{roots}}})
	servers["PROBE_CLOSED"] = c.Address(2) + ":23001"
	env, grants := []string{"TZ=Asia/Tokyo"}, map[string][]string{"sql": {"sql:read", "sql:write"}, "http": {"http:request"}}
	for name, address := range servers {
		env = append(env, name+"="+address)
		grants["http"], grants["tcp"] = append(grants["http"], "http:domain:"+address), append(grants["tcp"], "tcp:connect:"+address)
	}
	ungranted := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(ungranted.Close)
	env = append(env, "PROBE_UNGRANTED="+strings.Replace(ungranted.Listener.Addr().String(), "127.0.0.1", "localhost", 1))
	packed := filepath.Dir(write(t, t.TempDir(), "page.txt", "packed"))
	grants["http"] = append(grants["http"], "http:domain:"+strings.Replace(servers["PROBE_TLS"], "127.0.0.1", "localhost", 1))
	app, err := json.Marshal(map[string]any{"app": "probes", "components": map[string]any{"web": map[string]any{
		"module": source, "process": true, "volume": "/", "volume-size": "256MiB", "http": "/", "env": env, "capability": grants,
		"files": []string{packed + ":/packed"},
	}}})
	must(t, err)
	run(t, c.Any(), "deploy", write(t, t.TempDir(), "wasmatrix.yaml", string(app)))
	serves(t, c.Any(), "/probes", "200 ")
	native := startNatively(t, source, c.Address(2)+":23000", append(env, roots, "PROBE_FILES="+packed))

	client := &http.Client{Timeout: patience}
	var probes map[string]struct{ Why, Here, Log string }
	must(t, json.Unmarshal([]byte(strings.TrimPrefix(answer(client.Get(native+"/probes")), "200 ")), &probes))
	for _, name := range slices.Sorted(maps.Keys(probes)) {
		t.Run(name, func(t *testing.T) {
			linux, here := answer(client.Get(native+"/probes/"+name)), answer(client.Get(ingress(c.Any())+"/probes/"+name))
			t.Logf("\non Linux: %s\nhere:     %s", linux, here)
			switch allowed := probes[name]; {
			case !strings.HasPrefix(linux, "200 "):
				t.Error("the probe fails on Linux")
			case allowed.Why == "" && here != linux:
				t.Error("the answers differ")
			case allowed.Why != "" && here == linux:
				t.Error("the answers are equal; remove the allowed difference")
			case allowed.Why != "" && (allowed.Here == "" || !strings.Contains(here, allowed.Here)):
				t.Errorf("the allowed difference is an answer with %q", allowed.Here)
			case allowed.Log != "":
				prints(t, c.Any(), allowed.Log, "logs", "probes")
			}
		})
	}
	if t.Failed() {
		t.Log(run(t, c.Any(), "logs", "probes"))
	}
}

// startNatively builds a server with the real SQLite driver, starts it, and returns its URL.
func startNatively(t *testing.T, source, address string, env []string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "native")
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", program, ".")
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=1", "CGO_CFLAGS=-O0") // optimizing SQLite takes a minute
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", source, err, out)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `umask 022 && exec "$0"`, program)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = slices.Concat(env, []string{"ADDR=" + address, "HOME=" + cmd.Dir, "TMPDIR=" + t.TempDir()})
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	rig.Wait(t, "the native program", patience, func() error { return contains(answer(http.Get("http://"+address)), "200") })
	return "http://" + address
}

// startProbeServers returns the addresses of servers by their variables, and the variable that
// makes a program trust the one with TLS.
func startProbeServers(t *testing.T) (addresses map[string]string, roots string) {
	t.Helper()
	plain, secure := httptest.NewServer(probeHandler()), httptest.NewUnstartedServer(probeHandler())
	t.Cleanup(plain.Close)
	secure.EnableHTTP2, secure.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	secure.TLS = &tls.Config{MaxVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
	secure.StartTLS()
	t.Cleanup(secure.Close)
	echo, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = echo.Close() })
	go func() {
		for datagram := make([]byte, 2048); ; {
			n, from, err := echo.ReadFrom(datagram)
			if err != nil {
				return
			}
			_, _ = echo.WriteTo(datagram[:n], from) // the probe misses its answer
		}
	}()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	return map[string]string{
		"PROBE_HTTP": plain.Listener.Addr().String(), "PROBE_TLS": secure.Listener.Addr().String(),
		"PROBE_UDP": echo.LocalAddr().String(),
	}, "SSL_CERT_FILE=" + write(t, t.TempDir(), "roots.pem", string(certificate))
}

// probeHandler answers the requests of probes.
func probeHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		fmt.Fprintln(w, r.Proto, r.Method, r.RequestURI, r.Header, string(body), err)
	})
	mux.HandleFunc("/never", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/raw", func(w http.ResponseWriter, r *http.Request) { // the body is the whole response
		response, _ := io.ReadAll(r.Body)
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			fmt.Fprintf(conn, "%s", response)
		}
	})
	mux.HandleFunc("/gzip", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		packed := gzip.NewWriter(w)
		defer packed.Close()
		fmt.Fprint(packed, "unpacked")
	})
	return mux
}
