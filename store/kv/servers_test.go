package kv

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

// patience is how long a server may take to start.
const patience = 30 * time.Second

// program returns the path of a server that scripts/setup.sh installs.
func program(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%s is missing: run `make setup`", name)
	}
	return path
}

// process is a server process that can be stopped, and started again with its data.
type process struct {
	t    *testing.T
	addr string
	args []string
	cmd  *exec.Cmd
}

func (p *process) start() {
	p.t.Helper()
	p.cmd = exec.Command(p.args[0], p.args[1:]...)
	p.cmd.SysProcAttr = endsWithParent()
	log, err := os.Create(filepath.Join(p.t.TempDir(), "log"))
	if err != nil {
		p.t.Fatal(err)
	}
	defer log.Close()
	p.cmd.Stdout, p.cmd.Stderr = log, log
	// Pdeathsig applies when the starting thread ends, so keep that thread.
	started := make(chan error)
	ended := p.t.Context().Done()
	go func() {
		runtime.LockOSThread()
		started <- p.cmd.Start()
		<-ended
	}()
	if err := <-started; err != nil {
		p.t.Fatal(err)
	}
	deadline := time.Now().Add(patience)
	for {
		conn, err := net.Dial("tcp", p.addr)
		if err == nil {
			_ = conn.Close()
			return
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(log.Name())
			p.t.Fatalf("%s does not answer: %v\n%s", p.args[0], err, text)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (p *process) stop() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

func (p *process) port() string {
	_, port, _ := net.SplitHostPort(p.addr)
	return port
}

func startRedis(t *testing.T, args ...string) *process {
	t.Helper()
	addr := freeport.Addr(t)
	_, port, _ := net.SplitHostPort(addr)
	p := &process{t: t, addr: addr, args: append([]string{
		program(t, "redis-server"), "--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir(), "--appendonly", "yes",
	}, args...)}
	p.start()
	t.Cleanup(p.stop)
	return p
}

func startEtcd(t *testing.T, args ...string) *process {
	t.Helper()
	client, peer := freeport.Addr(t), freeport.Addr(t)
	p := &process{t: t, addr: client, args: append([]string{
		program(t, "etcd"), "--data-dir", t.TempDir(),
		"--listen-client-urls", "http://" + client, "--advertise-client-urls", "http://" + client,
		"--listen-peer-urls", "http://" + peer, "--initial-advertise-peer-urls", "http://" + peer,
		"--initial-cluster", "default=http://" + peer,
		// The minimum lease depends on the election timeout. With the default, keys live for at
		// least two seconds.
		"--heartbeat-interval", "10", "--election-timeout", "100",
	}, args...)}
	p.start()
	t.Cleanup(p.stop)
	return p
}

// natsServer is a NATS server in this process.
type natsServer struct {
	t      *testing.T
	o      *server.Options
	server *server.Server
}

func startNATS(t *testing.T, change func(*server.Options)) *natsServer {
	t.Helper()
	n := &natsServer{t: t, o: &server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true,
	}}
	if change != nil {
		change(n.o)
	}
	n.start()
	n.o.Port = n.server.Addr().(*net.TCPAddr).Port
	t.Cleanup(n.stop)
	return n
}

func (n *natsServer) start() {
	n.t.Helper()
	s, err := server.NewServer(n.o)
	if err != nil {
		n.t.Fatal(err)
	}
	go s.Start()
	if !s.ReadyForConnections(patience) {
		n.t.Fatal("the NATS server does not answer")
	}
	n.server = s
}

func (n *natsServer) stop() {
	n.server.Shutdown()
	n.server.WaitForShutdown()
}

func (n *natsServer) url() string { return fmt.Sprintf("nats://127.0.0.1:%d", n.o.Port) }

// startNATSCluster returns three servers that share JetStream.
func startNATSCluster(t *testing.T) []*natsServer {
	t.Helper()
	var routes []*url.URL
	for range 3 {
		routes = append(routes, &url.URL{Scheme: "nats", Host: freeport.Addr(t)})
	}
	servers := make([]*natsServer, len(routes))
	for n, route := range routes {
		port, err := strconv.Atoi(route.Port())
		if err != nil {
			t.Fatal(err)
		}
		servers[n] = startNATS(t, func(o *server.Options) {
			o.ServerName, o.Routes = route.Host, routes
			o.Cluster = server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: port}
		})
	}
	return servers
}
