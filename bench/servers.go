package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// serverSocket is the file descriptor on which servers of other processes take connections.
const serverSocket = 3

// startServer starts a server that takes connections from serverSocket, and returns its URL.
func startServer(b *bench, cmd *exec.Cmd) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = ln.Close() }() // the server has a copy
	socket, err := ln.(*net.TCPListener).File()
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = socket.Close() }() // likewise
	cmd.ExtraFiles, cmd.Stderr = []*os.File{socket}, os.Stderr
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have failed already
		_ = cmd.Wait()
	})
	return "http://" + ln.Addr().String()
}

// netHTTP starts Go's net/http. It is another process, like a node, so that the clients here don't
// share its scheduler.
func netHTTP(b *bench, flags ...string) string {
	self, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	return startServer(b, exec.Command(self, append(flags, "-serve-hello")...))
}

// serveHello answers requests with "hello", or with the files of a directory, until the process is
// killed.
func serveHello(dir string) error {
	ln, err := net.FileListener(os.NewFile(serverSocket, "socket"))
	if err != nil {
		return err
	}
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, "hello\n") // the client may be gone
	})}
	if dir != "" {
		server.Handler = http.FileServer(http.Dir(dir))
	}
	return server.Serve(ln)
}

// javaScriptDir returns the directory with the programs in JavaScript. Only this benchmark needs
// their tools, so it installs them itself.
func javaScriptDir(b *bench) string {
	dir := filepath.Join(b.root, "bench", "testdata", "javascript")
	wanted, err := os.Stat(filepath.Join(dir, "package-lock.json"))
	if err != nil {
		b.Fatal(err)
	}
	installed, err := os.Stat(filepath.Join(dir, "node_modules", ".package-lock.json"))
	if err != nil || installed.ModTime().Before(wanted.ModTime()) {
		runIn(b, dir, "npm", "ci", "--no-audit", "--no-fund", "--loglevel", "error")
	}
	return dir
}

// inQuickJS builds a component that contains QuickJS, and returns its path.
func inQuickJS(b *bench) string {
	return b.built(guest.BuildQuickJS(context.Background(), filepath.Join(b.root, "bench", "testdata", "quickjs")))
}

// workerdConfig makes workerd answer requests with the script worker.js.
const workerdConfig = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "app", worker = (serviceWorkerScript = embed "worker.js", compatibilityDate = "2026-01-01"))],
  sockets = [(name = "http", http = (), service = "app")],
);`

// startWorkerd starts the server of Cloudflare Workers with a script that listens for fetch events.
// It answers all requests in one isolate.
func startWorkerd(b *bench, script string) string {
	tools, dir := filepath.Join(javaScriptDir(b), "node_modules", ".bin"), b.TempDir()
	runIn(b, dir, filepath.Join(tools, "esbuild"), "--bundle", `--define:process.env.NODE_ENV="production"`,
		"--outfile=worker.js", script)
	config := filepath.Join(dir, "workerd.capnp")
	if err := os.WriteFile(config, []byte(workerdConfig), 0o600); err != nil {
		b.Fatal(err)
	}
	socket := "--socket-fd=http=" + strconv.Itoa(serverSocket)
	return startServer(b, exec.Command(filepath.Join(tools, "workerd"), "serve", socket, config))
}

// hasWasmtime reports whether wasmtime's command is installed.
func hasWasmtime(b *bench) bool {
	_, err := exec.LookPath("wasmtime")
	if err != nil {
		b.Logf("  without wasmtime: %v; `cargo install wasmtime-cli` installs it", err)
	}
	return err == nil
}

// wasmtimeServe starts wasmtime's server for components and returns its URL, or "" if wasmtime
// isn't installed.
func wasmtimeServe(b *bench, component string) string {
	if !hasWasmtime(b) {
		return ""
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0") // wasmtime can't take over a socket, so it gets a free address
	if err != nil {
		b.Fatal(err)
	}
	addr := ln.Addr().String()
	_ = ln.Close()
	// Its log is dropped: it has lines for each request that is abandoned at the end of a turn.
	cmd := exec.Command("wasmtime", "serve", "-Scli", "--addr", addr, component)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have failed already
		_ = cmd.Wait()
	})
	url := "http://" + addr
	rig.Wait(b, "wasmtime serve", time.Minute, func() error { return getHello(http.DefaultClient, url) })
	return url
}

// runIn runs a program in a directory, and returns what it has printed.
func runIn(b *bench, dir, name string, args ...string) string {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}
