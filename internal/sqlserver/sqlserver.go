package sqlserver

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// The account and the database that every server has.
const (
	User     = "app"
	Password = "s3cret-of-the-app"
	Database = "shop"
)

// patience is how long a server may take to start.
const patience = 2 * time.Minute

// nobody runs the servers if the test is root, as PostgreSQL demands.
const nobody = 65534

// T is the part of [testing.TB] that the package uses.
type T interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// Server is a running server. It ends with its test.
type Server struct {
	Scheme string // postgres or mysql
	Addr   string // 127.0.0.1:PORT, unless it has moved
	CA     string // its certificate as PEM, which is valid for 127.0.0.1

	t      T
	dir    string
	serve  []string       // the command of the server
	client []string       // the administrator's command, without the statement
	stop   syscall.Signal // ends the server and its children at once
	start  func(*exec.Cmd) error
	cmd    *exec.Cmd
	exited chan struct{}
}

// Postgres starts PostgreSQL with its default settings.
func Postgres(t T) *Server {
	t.Helper()
	s, port := newServer(t, "postgres", syscall.SIGQUIT)
	s.must(s.program("initdb"), "-D", "data", "--no-sync", "-U", "postgres", "-E", "UTF8", "--locale=C",
		"--auth-local=trust", "--auth-host=scram-sha-256")
	s.serve = []string{
		s.program("postgres"), "-D", "data", "-h", "127.0.0.1", "-p", port, "-k", s.dir,
		"--ssl=on", "--ssl_cert_file=" + s.dir + "/cert.pem", "--ssl_key_file=" + s.dir + "/key.pem",
	}
	s.client = []string{s.program("psql"), "-XAtq", "-h", s.dir, "-p", port, "-U", "postgres", "-c"}
	s.Start()
	s.Admin("CREATE USER " + User + " PASSWORD '" + Password + "'")
	s.CreateDatabase(Database)
	return s
}

// MariaDB starts MariaDB with small buffers.
func MariaDB(t T) *Server {
	t.Helper()
	s, port := newServer(t, "mysql", syscall.SIGKILL)
	common := []string{
		"--no-defaults", "--datadir=" + s.dir + "/data", "--tmpdir=" + s.dir, "--skip-name-resolve",
		"--innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M",
	}
	s.must(slices.Concat([]string{s.program("mariadb-install-db")}, common,
		[]string{"--skip-test-db", "--auth-root-authentication-method=normal", "--debug-no-sync"})...)
	s.serve = slices.Concat([]string{s.program("mariadbd")}, common, []string{
		"--bind-address=127.0.0.1", "--port=" + port, "--socket=" + s.dir + "/socket", "--character-set-server=utf8mb4",
		"--ssl-cert=" + s.dir + "/cert.pem", "--ssl-key=" + s.dir + "/key.pem", "--max-allowed-packet=128M",
	})
	s.client = []string{s.program("mariadb"), "--no-defaults", "-BN", "--socket=" + s.dir + "/socket", "-uroot", "-e"}
	s.Start()
	s.Admin("CREATE USER " + User + " IDENTIFIED BY '" + Password + "'")
	s.CreateDatabase(Database)
	return s
}

// Standby starts a standby of PostgreSQL, which follows it.
func (s *Server) Standby(t T) *Server {
	t.Helper()
	standby, port := newServer(t, s.Scheme, s.stop)
	_, from, _ := net.SplitHostPort(s.Addr)
	standby.must(s.program("pg_basebackup"), "-D", "data", "-R", "--no-sync", "-c", "fast",
		"-h", s.dir, "-p", from, "-U", "postgres")
	standby.serve = []string{s.program("postgres"), "-D", "data", "-h", "127.0.0.1", "-p", port, "-k", standby.dir}
	standby.client = []string{s.program("psql"), "-XAtq", "-h", standby.dir, "-p", port, "-U", "postgres", "-c"}
	standby.Start()
	return standby
}

// Move restarts PostgreSQL on a simulated host, where start starts commands. It trusts all clients
// there.
func (s *Server) Move(ip string, start func(*exec.Cmd) error) {
	s.t.Helper()
	s.Stop()
	const rules = "local all all trust\nhost all,replication all all trust\n" //nolint:dupword // columns of pg_hba.conf
	if err := os.WriteFile(filepath.Join(s.dir, "data", "pg_hba.conf"), []byte(rules), 0o600); err != nil {
		s.t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(s.Addr)
	s.Addr, s.start = net.JoinHostPort(ip, port), start
	// After a crash, it would sync each of its files.
	s.serve = append(s.serve, "-h", ip, "--recovery_init_sync_method=syncfs")
	s.Start()
}

// PgBouncer starts a pooler before PostgreSQL, with a pool_mode. It has no administrator.
func (s *Server) PgBouncer(t T, mode string) *Server {
	t.Helper()
	pooler, port := newServer(t, s.Scheme, syscall.SIGKILL)
	_, to, _ := net.SplitHostPort(s.Addr)
	for name, lines := range map[string][]string{
		"users": {`"` + User + `" "` + Password + `"`},
		"pgbouncer.ini": {
			"[databases]", "* = host=127.0.0.1 port=" + to, "[pgbouncer]", "listen_addr = 127.0.0.1", "listen_port = " + port,
			"unix_socket_dir =", "auth_type = md5", "auth_file = users", "pool_mode = " + mode,
		},
	} {
		if err := os.WriteFile(filepath.Join(pooler.dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	pooler.serve = []string{s.program("pgbouncer"), "pgbouncer.ini"}
	pooler.client = []string{s.program("psql"), "-XAtq", "-d", pooler.URL(Database), "-c"}
	pooler.Start()
	return pooler
}

func newServer(t T, scheme string, stop syscall.Signal) (s *Server, port string) {
	t.Helper()
	// The test's own directory may be closed to nobody, and too long for a socket.
	dir, err := os.MkdirTemp("", scheme)
	if err != nil {
		t.Fatal(err)
	}
	s = &Server{Scheme: scheme, Addr: freeport.Addr(t), t: t, dir: dir, stop: stop, start: (*exec.Cmd).Start}
	t.Cleanup(func() {
		s.Stop()
		_ = os.RemoveAll(dir)
	})
	cert, key, err := certificate()
	if err != nil {
		t.Fatal(err)
	}
	s.CA = string(cert)
	for name, content := range map[string][]byte{"cert.pem": cert, "key.pem": key} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if os.Getuid() == 0 {
		for _, name := range []string{".", "cert.pem", "key.pem"} {
			if err := os.Chown(filepath.Join(dir, name), nobody, nobody); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, port, _ = net.SplitHostPort(s.Addr)
	return s, port
}

// URL returns the backend for a database, or for none if the name is empty.
func (s *Server) URL(database string) string {
	return s.Scheme + "://" + User + ":" + Password + "@" + s.Addr + "/" + database
}

// CreateDatabase creates a database with all rights for [User].
func (s *Server) CreateDatabase(name string) {
	s.t.Helper()
	if s.Scheme == "postgres" {
		s.Admin(`CREATE DATABASE "` + name + `" OWNER ` + User)
	} else {
		s.Admin("CREATE DATABASE `" + name + "`; GRANT ALL ON `" + name + "`.* TO " + User)
	}
}

// Admin runs SQL as the administrator, and returns what the server's client prints.
func (s *Server) Admin(sql string) string {
	s.t.Helper()
	return s.must(append(slices.Clone(s.client), sql)...)
}

// Start starts a stopped server with its data, and waits until it answers.
func (s *Server) Start() {
	s.t.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	cmd, started, exited := s.command(s.serve...), make(chan error), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	endWithParent(cmd.SysProcAttr, s.stop)
	go func() {
		runtime.LockOSThread()         // the parent is this thread
		defer runtime.UnlockOSThread() // if it ended, the kernel would kill the other processes that it has started
		defer close(exited)
		started <- s.start(cmd)
		_ = cmd.Wait()
	}()
	if err := <-started; err != nil {
		s.t.Fatal(err)
	}
	s.cmd, s.exited = cmd, exited
	for tooLate := time.After(patience); s.command(append(slices.Clone(s.client), "SELECT 1")...).Run() != nil; {
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-exited:
		case <-tooLate:
		}
		said, _ := os.ReadFile(log.Name())
		s.t.Fatalf("%s doesn't answer:\n%s", s.serve[0], said)
	}
}

// Stop ends the server as a crash would, if it runs.
func (s *Server) Stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(s.stop)
		<-s.exited
		s.cmd = nil
	}
}

// program returns the path of a program. Debian keeps some outside of PATH.
func (s *Server) program(name string) string {
	s.t.Helper()
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	slices.Reverse(versions)
	for _, candidate := range append(versions, name, "/usr/sbin/"+name, "/usr/libexec/"+name) {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	s.t.Fatalf("%s is missing: run `make setup`", name)
	return ""
}

func (s *Server) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.Background(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

func (s *Server) must(args ...string) string {
	s.t.Helper()
	said, err := s.command(args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, said)
	}
	return strings.TrimSpace(string(said))
}
