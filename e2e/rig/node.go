package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Host is the host of a node and its commands.
type Host struct {
	IP      string   // by default, the next address of the cluster's subnet
	DataDir string   // by default, a directory of the cluster
	Disk    *Disk    // replaces DataDir, if not nil
	Env     []string // additional variables of its node
	enter   []string // command prefix that enters the host's namespace; empty for this machine

	start func(*exec.Cmd) error // starts a process on simulated hardware; nil for that of this machine
}

// The properties of a rented host.
const (
	RentedRoundTrip = time.Millisecond     // to any other host
	RentedSync      = 5 * time.Millisecond // added to each fsync and fdatasync
	RentedMemory    = 1 << 30              // what a node finds and plans with; nothing enforces it
)

// Node is a node of a cluster, whether it is running or not.
type Node struct {
	Name    string
	IP      string
	DataDir string
	Disk    *Disk    // see Host
	Env     []string // additional variables

	cluster *Cluster
	product *Product // overrides the cluster's, if not nil
	t       T
	enter   []string              // see Host
	start   func(*exec.Cmd) error // see Host
	shift   int                   // of its ports from the defaults, if all nodes share an address
	logPath string
	flags   []string // of the last start

	// mu guards what follows.
	mu     sync.Mutex
	cmd    *exec.Cmd
	exited chan struct{}
	detach func() // ends the tracer that makes the disk hang; may be nil
}

// Start starts the node's process with additional flags, without waiting until it is ready.
func (n *Node) Start(flags ...string) {
	n.t.Helper()
	if n.Runs() {
		n.t.Fatalf("%s is already running", n.Name)
	}
	n.flags = flags
	if err := n.installCode(); err != nil {
		n.t.Fatal(err)
	}
	log, err := os.OpenFile(n.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		n.t.Fatal(err)
	}
	defer log.Close()
	args := slices.Concat([]string{"agent", "--name", n.Name, "--bind", n.IP, "--data-dir", n.DataDir}, n.cluster.flags, flags)
	cmd := n.command(context.Background(), n.installed().Node, args)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = slices.Concat(cmd.Env, []string{raceOptions}, n.portEnv(), n.Env)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		defer close(exited)
		// The kernel kills the node when this thread ends, so no other goroutine may get it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if n.start != nil {
			started <- n.start(cmd)
		} else {
			started <- cmd.Start()
		}
		_ = cmd.Wait() // see WaitExit for the exit code
	}()
	if err := <-started; err != nil {
		n.t.Fatalf("start %s: %v", n.Name, err)
	}
	n.mu.Lock()
	n.cmd, n.exited = cmd, exited
	n.mu.Unlock()
}

// Install changes the binaries for this node, from its next start on.
func (n *Node) Install(p Product) { n.product = &p }

func (n *Node) installed() Product {
	if n.product != nil {
		return *n.product
	}
	return n.cluster.product
}

// Restart starts the node with the same flags as the last time.
func (n *Node) Restart() {
	n.t.Helper()
	n.Start(n.flags...)
}

// Runs reports whether the node's process is running.
func (n *Node) Runs() bool {
	_, exited := n.process()
	if exited == nil {
		return false
	}
	select {
	case <-exited:
		return false
	default:
		return true
	}
}

// PID returns the id of the node's process.
func (n *Node) PID() int {
	cmd, _ := n.process()
	if cmd == nil {
		return 0
	}
	return cmd.Process.Pid
}

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() {
	if !n.Runs() {
		return
	}
	_, exited := n.process()
	n.Signal(syscall.SIGKILL)
	n.mu.Lock()
	detach := n.detach
	n.mu.Unlock()
	if detach != nil { // strace doesn't let the threads exit whose calls it delays
		detach()
	}
	<-exited
}

// Pause freezes the process until Continue is called.
func (n *Node) Pause() { n.Signal(syscall.SIGSTOP) }

// Continue resumes a paused process.
func (n *Node) Continue() { n.Signal(syscall.SIGCONT) }

// Leave shuts the node down gracefully and returns its exit code.
func (n *Node) Leave(deadline time.Duration) int {
	n.t.Helper()
	n.Signal(syscall.SIGTERM)
	return n.WaitExit(deadline)
}

// WaitExit waits until the process has exited and returns its exit code.
func (n *Node) WaitExit(deadline time.Duration) int {
	n.t.Helper()
	cmd, exited := n.process()
	if cmd == nil {
		n.t.Fatalf("%s was never started", n.Name)
	}
	timer := time.NewTimer(deadline)
	defer timer.Stop()
	select {
	case <-exited:
		return cmd.ProcessState.ExitCode()
	case <-timer.C:
		n.t.Fatalf("%s is still running after %s", n.Name, deadline)
		return -1
	}
}

// Signal sends a signal to the process.
func (n *Node) Signal(signal syscall.Signal) {
	cmd, _ := n.process()
	if cmd == nil {
		return
	}
	if err := cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		n.t.Errorf("send %v to %s: %v", signal, n.Name, err)
	}
}

// Move changes the node's address, from its next start on.
func (n *Node) Move(ip string) { n.IP = ip }

// RPC returns the address of the node's gRPC port.
func (n *Node) RPC() string { return net.JoinHostPort(n.IP, n.port(rpcPort)) }

// Gossip returns the address of the node's gossip port.
func (n *Node) Gossip() string { return net.JoinHostPort(n.IP, n.port(gossipPort)) }

// Ingress returns the address at which the node takes HTTP requests for guests.
func (n *Node) Ingress() string { return net.JoinHostPort(n.IP, n.port(ingressPort)) }

// The default ports.
const gossipPort, rpcPort, httpPort, routePort, ingressPort = 7400, 7401, 7402, 7404, 8080

// port returns the port that the node uses in place of a default one.
func (n *Node) port(usual int) string {
	if usual == ingressPort && n.shift != 0 {
		usual = routePort + 1 // the node's ports are consecutive
	}
	return strconv.Itoa(usual + n.shift)
}

// portEnv returns variables for the ports that aren't the default ones. Flags override them.
func (n *Node) portEnv() []string {
	if n.shift == 0 {
		return nil
	}
	return []string{
		"WASMATRIX_GOSSIP_PORT=" + n.port(gossipPort), "WASMATRIX_RPC_PORT=" + n.port(rpcPort),
		"WASMATRIX_HTTP_PORT=" + n.port(httpPort), "WASMATRIX_NATS_ROUTE_PORT=" + n.port(routePort),
		"WASMATRIX_INGRESS_PORT=" + n.port(ingressPort),
	}
}

// Log returns the complete log of the node, including earlier runs.
func (n *Node) Log() string {
	raw, err := os.ReadFile(n.logPath)
	if err != nil {
		return err.Error()
	}
	return string(raw)
}

// CLIFrom is like [Node.CLIAs], but runs the command on another host.
func (n *Node) CLIFrom(host Host, token string, args ...string) Result {
	n.t.Helper()
	remote := &Node{IP: n.IP, shift: n.shift, enter: host.enter, cluster: n.cluster, product: n.product, t: n.t}
	return remote.CLIAs(token, args...)
}

// command returns a command that runs on the node's host and ends with the test.
func (n *Node) command(ctx context.Context, path string, args []string) *exec.Cmd {
	words := slices.Concat(n.enter, []string{path}, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.SysProcAttr = attributes()
	cmd.Env = append(os.Environ(), n.cluster.env...)
	return cmd
}

func (n *Node) process() (*exec.Cmd, chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd, n.exited
}

// crash returns the panic or data race in the log, if any.
func (n *Node) crash() string {
	raw, err := os.ReadFile(n.logPath)
	if err != nil {
		return ""
	}
	for _, sign := range []string{"WARNING: DATA RACE", "\npanic: ", "\nfatal error: "} {
		if i := bytes.Index(raw, []byte(sign)); i >= 0 {
			return fmt.Sprintf("%s\n%s", strings.TrimSpace(sign), raw[i:min(len(raw), i+6000)])
		}
	}
	return ""
}

func (n *Node) tail(lines int) string {
	all := strings.Split(strings.TrimRight(n.Log(), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
