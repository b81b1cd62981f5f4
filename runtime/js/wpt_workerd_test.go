//go:build all

package js_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// workerdConfig lets driver.js evaluate scripts, and keeps the tests from reaching any address. The
// flags are those that make workerd follow the standards most closely.
const workerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "internet", network = (allow = [])),
    (name = "main", worker = (
      modules = [(name = "driver.js", esModule = embed "driver.js")],
      compatibilityDate = "2026-12-01",
      compatibilityFlags = ["pedantic_wpt"],
      bindings = [(name = "UNSAFE", unsafeEval = void)],
    )),
  ],
  sockets = [(name = "http", http = (), service = "main")],
);
`

// workerd runs jobs of driver.js in Cloudflare's runtime, and caches the results.
type workerd struct {
	program string
	// dir has the configuration and the results. Its name depends on all that they depend on.
	dir string
}

// newWorkerd uses the program that WORKERD names, or installs one.
func newWorkerd(t *testing.T, driver string) workerd {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	cache = filepath.Join(cache, "wasmatrix-wpt")
	program := os.Getenv("WORKERD")
	if program == "" {
		replaceFile(t, filepath.Join(cache, "package.json"), wptRead(t, "testdata/wpt/package.json"))
		if output, err := exec.CommandContext(t.Context(), "npm", "install", "--prefix", cache).CombinedOutput(); err != nil {
			t.Fatalf("install workerd: %v\n%s", err, output)
		}
		program = filepath.Join(cache, "node_modules", "workerd", "bin", "workerd")
	}
	version, err := exec.CommandContext(t.Context(), program, "--version").Output()
	if err != nil {
		t.Fatalf("run %s: %v", program, err)
	}
	w := workerd{program, filepath.Join(cache, fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(version, workerdConfig, driver))))}
	replaceFile(t, filepath.Join(w.dir, "workerd.capnp"), []byte(workerdConfig))
	replaceFile(t, filepath.Join(w.dir, "driver.js"), []byte(driver))
	return w
}

func (w workerd) results(t *testing.T, job []byte) []subtest {
	t.Helper()
	file := filepath.Join(w.dir, fmt.Sprintf("%.16x.json", sha256.Sum256(job)))
	var results []subtest
	if cached, err := os.ReadFile(file); err == nil && json.Unmarshal(cached, &results) == nil {
		return results
	}
	results = w.run(t, job)
	if len(results) == 1 && results[0].Name == wholeFile {
		t.Logf("workerd has failed, so this file doesn't count: %s", results[0].Failure)
		return results
	}
	encoded, err := json.Marshal(results)
	if err != nil {
		t.Fatal(err)
	}
	replaceFile(t, file, encoded)
	return results
}

// run starts a process for each job, because the tests change the global object.
func (w workerd) run(t *testing.T, job []byte) []subtest {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	socket, err := listener.File()
	_ = listener.Close()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), w.program, "serve", "--experimental", "--socket-fd", "http=3", "workerd.capnp")
	cmd.Dir, cmd.ExtraFiles = w.dir, []*os.File{socket}
	err = cmd.Start()
	_ = socket.Close() // so that the request fails if workerd does
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	return runWPT(t, http.DefaultClient, "http://"+listener.Addr().String(), job)
}

// replaceFile writes a file at once, as other processes may read it.
func replaceFile(t *testing.T, file string, content []byte) {
	t.Helper()
	temporary := fmt.Sprintf("%s.%d", file, os.Getpid())
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(temporary, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(temporary, file); err != nil {
		t.Fatal(err)
	}
}
