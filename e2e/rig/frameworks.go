package rig

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// Frameworks is a copy of e2e/testdata/frameworks with its packages. It needs Node.js 22.
type Frameworks struct{ dir string }

// builds has the commands of the apps that need one. Prisma would download an engine that only its
// migrations use.
var builds = map[string]string{
	"next": "opennextjs-cloudflare build", "astro": "astro build", "sveltekit": "vite build", "nuxt": "nuxt build",
	"react-router": "react-router build", "tanstack": "vite build",
	"prisma": "PRISMA_SCHEMA_ENGINE_BINARY=/bin/true prisma generate",
	"orm":    "npm install --no-audit --no-fund --ignore-scripts && PRISMA_SCHEMA_ENGINE_BINARY=/bin/true npx prisma generate",
}

// InstallFrameworks takes minutes. If $WASMATRIX_FRAMEWORKS names a directory, the packages and the
// builds stay there for the next time.
func InstallFrameworks(t T) Frameworks {
	t.Helper()
	f := Frameworks{os.Getenv("WASMATRIX_FRAMEWORKS")}
	if f.dir == "" {
		f.dir = t.TempDir()
	}
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	f.run(t, "", `cp -R "$1/e2e/testdata/frameworks/." .`, root)
	f.run(t, "", "test -e .done || { npm install --no-audit --no-fund --ignore-scripts --legacy-peer-deps && touch .done; }")
	return f
}

// Build builds an app, and returns its directory.
func (f Frameworks) Build(t T, app string) string {
	t.Helper()
	if build := builds[app]; build != "" {
		f.run(t, app, "test -e .done || { "+build+" && touch .done; }")
	}
	return filepath.Join(f.dir, app)
}

func (f Frameworks) command(app, line string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), "sh", append([]string{"-c", line, "sh"}, args...)...)
	cmd.Dir = filepath.Join(f.dir, app)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(f.dir, "node_modules", ".bin")+":"+os.Getenv("PATH"), "CI=1",
		"NEXT_TELEMETRY_DISABLED=1", "NUXT_TELEMETRY_DISABLED=1", "ASTRO_TELEMETRY_DISABLED=1", "CHECKPOINT_DISABLE=1",
		"WRANGLER_SEND_METRICS=false", "CLOUDFLARE_CF_FETCH_ENABLED=false")
	return cmd
}

func (f Frameworks) run(t T, app, line string, args ...string) {
	t.Helper()
	if output, err := f.command(app, line, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s in %s: %v\n%s", line, filepath.Join(f.dir, app), err, output)
	}
}

// InWorkerd is the script for [Frameworks.Serve] that runs a Worker.
const InWorkerd = "../miniflare.mjs"

// Serve runs a script of an app with Node.js, and returns its address and its process.
func (f Frameworks) Serve(t T, app, script string) (address string, pid int) {
	t.Helper()
	address = freeport.Addr(t)
	host, port, _ := net.SplitHostPort(address) // it has both
	var output bytes.Buffer
	cmd := f.command(app, `exec node "$1"`, script)
	cmd.Env = append(cmd.Env, "HOST="+host, "PORT="+port, "DATA="+t.TempDir(), "NODE_ENV=production")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	running, ended := context.WithCancelCause(context.Background())
	go func() { ended(cmd.Wait()) }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have failed
		if <-running.Done(); t.Failed() {
			t.Logf("%s of %s has printed:\n%.4000s", script, app, &output)
		}
	})
	Wait(t, "Node.js to listen", 5*time.Minute, func() error {
		conn, err := new(net.Dialer).DialContext(running, "tcp", address)
		if running.Err() != nil {
			t.Fatal("Node.js has ended:", context.Cause(running))
		} else if err != nil {
			return err
		}
		return conn.Close()
	})
	return address, cmd.Process.Pid
}
