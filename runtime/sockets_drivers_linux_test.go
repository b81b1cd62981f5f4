//go:build all && !portable

package runtime

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The usual drivers work with real servers.
//
//test:large
func TestLargeDriversOfDatabases(t *testing.T) {
	onlyLarge(t)
	e, postgres, redis, echo := newEngine(t), startPostgreSQL(t), startRedis(t), serveTCP(t, true)
	spec := Spec{
		MemoryLimit: 256 * mib,
		Session:     newEngines().session(t, "guest", "tcp=tcp:connect:"+postgres, "tcp=tcp:connect:"+redis, echo.grant()),
		Env:         map[string]string{"POSTGRES": "postgres://app@" + postgres + "/postgres", "REDIS": "redis://" + redis, "PORT": echo.port},
	}
	prints := func(t *testing.T, path string, lines ...string) {
		t.Helper()
		if exit, out := run(t, e, compile(t, e, path), spec); exit != (Exit{HasCode: true}) || out != strings.Join(lines, "\n")+"\n" {
			t.Errorf("%s: %+v\n%s", filepath.Base(path), exit, out)
		}
	}
	t.Run("Go", func(t *testing.T) {
		prints(t, guest.Go(t, "testdata/sockets/drivers/go"), "pgx 1000000", "go-redis 1000000")
	})
	t.Run("Rust", func(t *testing.T) {
		shell(t, "testdata/sockets/drivers/rust", `rustup target add wasm32-wasip2
			RUSTFLAGS='--cfg tokio_unstable' cargo build --locked --release --target wasm32-wasip2`)
		const built = "testdata/sockets/drivers/rust/target/wasm32-wasip2/release/"
		prints(t, built+"drivers.wasm", "tokio-postgres 1000000", "sqlx 1000000", "redis 1000000",
			"Err(PermissionDenied)", "Err(PermissionDenied)")
		prints(t, built+"echo3.wasm", "Err(ErrorCode::AccessDenied)", "Err(ErrorCode::InvalidArgument)",
			"Err(ErrorCode::InvalidState)", "Err(ErrorCode::InvalidState)", "(true, Ok(()), Ok(()))")
	})
	t.Run("Python", func(t *testing.T) {
		dir := t.TempDir()
		shell(t, "testdata/sockets/drivers/python", `cp app.py "$0"
			python3 -m pip install --quiet --target "$0" -r requirements.txt`, dir)
		path, err := guest.BuildPython(t.Context(), guest.PythonCompiler, filepath.Join(dir, "app.py"))
		if err != nil {
			t.Fatal(err)
		}
		if status, got := ask(t, e, compile(t, e, path), spec, http.MethodGet, "/", ""); status != 200 || got != "redis-py 1000000" {
			t.Errorf("status %d, %q", status, got)
		}
	})
}

func shell(t *testing.T, dir, script string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-ec", script}, args...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func startRedis(t *testing.T) (address string) {
	t.Helper()
	return startDatabase(t, `exec redis-server --bind 127.0.0.1 --port $0 --save ''`, `redis-cli -p $0 ping`)
}

func startPostgreSQL(t *testing.T) (address string) {
	t.Helper()
	return startDatabase(t, `for dir in /usr/lib/postgresql/*/bin; do PATH=$dir:$PATH; done
		initdb --no-sync -A trust -U app -E UTF8 data >/dev/null
		exec postgres -D data -h 127.0.0.1 -p $0 -k ''`, `pg_isready -h 127.0.0.1 -p $0 -U app -d postgres`)
}

// startDatabase runs a script that starts a server on port $0, and waits until another one
// succeeds.
func startDatabase(t *testing.T, start, ready string) (address string) {
	t.Helper()
	_, port, _ := net.SplitHostPort(freeport.Addr(t))
	cmd := exec.Command("bash", "-ec", start, port)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		const nobody = 65534
		shell(t, cmd.Dir, "chown 65534 . ..")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait() // it was interrupted
	})
	await(t, ready, func() bool { return exec.Command("bash", "-ec", ready, port).Run() == nil })
	return "localhost:" + port
}
