package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	"github.com/wasmatrix/wasmatrix/node"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// firstNode is the name of the node that other commands use.
const firstNode = "dev1"

// devCluster is a cluster whose nodes run in this process.
type devCluster struct {
	dir   string
	token identity.JoinToken
	build agent.Build
	log   *slog.Logger
	nodes []*devNode
	page  failurePage
}

type devNode struct {
	info   node.Info
	cancel context.CancelFunc
	ended  chan struct{} // closed when the node has stopped and err is set
	err    error
}

// portTries is how often ports are chosen. Another process may take one after it was found free.
const portTries = 10

// add starts another node and waits until it has joined the cluster.
func (d *devCluster) add(ctx context.Context) error {
	for try, before := 1, len(d.nodes); ; try++ {
		err := d.start(ctx)
		// memberlist keeps only the text of the error.
		if err == nil || try == portTries || !strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
			return err
		}
		d.nodes = d.nodes[:before]
	}
}

func (d *devCluster) start(ctx context.Context) error {
	number := len(d.nodes) + 1
	ingress, err := holdIngressPort(number == 1)
	if err != nil {
		return err
	}
	ports, err := devPorts(number == 1)
	if err = errors.Join(err, ingress.Close()); err != nil {
		return err
	}
	total, err := agent.HostMemory()
	if err != nil {
		return fmt.Errorf("determine the host's memory: %w", err)
	}
	ready := make(chan node.Info, 1)
	name := "dev" + strconv.Itoa(number)
	cfg := node.Config{
		NodeName: name, DataDir: filepath.Join(d.dir, name), Bind: "127.0.0.1", JoinToken: &d.token,
		GossipPort: ports[0], RPCPort: ports[1], HTTPPort: ports[2], NATSPort: ports[3], NATSRoutePort: ports[4],
		IngressPort: ingress.Addr().(*net.TCPAddr).Port, IngressWrap: d.page.before,
		Voters: 3, MinVoters: 3, GossipProfile: node.GossipLocal, TimingMultiplier: 1, Development: true,
		Version: d.build.Version, Commit: d.build.Commit, KeepLogs: logbook.DefaultKeep,
		Log: d.log, Ready: func(info node.Info) { ready <- info },
	}
	cfg.MaxInstances, cfg.MaxMemory = 10_000, uint64(float64(total)*agent.MemoryShare)
	cfg.NodeLossGrace, cfg.DrainTimeout = 2*time.Second, devLeave
	if cache, err := os.UserCacheDir(); err == nil { // without one, the node compiles everything again
		cfg.CodeDir = filepath.Join(cache, "wasmatrix")
	}
	if number > 1 {
		cfg.Join = []string{d.nodes[0].info.Gossip}
	} else if os.Getenv("GOMAXPROCS") == "" { // applies to the whole process, so one node sets it
		cfg.RaiseProcessors = true
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n := &devNode{cancel: cancel, ended: make(chan struct{})}
	d.nodes = append(d.nodes, n)
	go func() {
		defer close(n.ended)
		n.err = node.Run(running, cfg)
	}()
	select {
	case n.info = <-ready:
		return nil
	case <-n.ended:
		return fmt.Errorf("node %s: %w", name, n.err)
	case <-time.After(devReady):
		return fmt.Errorf("node %s did not join the cluster within %s; use --log-level info for details", name, devReady)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stop stops all nodes simultaneously and waits for them.
func (d *devCluster) stop() {
	for _, n := range d.nodes {
		n.cancel()
	}
	for _, n := range d.nodes {
		<-n.ended
	}
}

// wait returns when ctx ends, or with the error of a node that fails.
func (d *devCluster) wait(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range d.nodes {
		g.Go(func() error {
			select {
			case <-n.ended:
				return fmt.Errorf("node %s: %w", n.info.NodeName, n.err)
			case <-ctx.Done():
				return nil
			}
		})
	}
	return g.Wait()
}

// printAddresses prints the addresses of the nodes.
func (d *devCluster) printAddresses(w io.Writer) {
	for _, n := range d.nodes {
		fmt.Fprintf(w, "%s  RPC %s  HTTP %s\n", n.info.NodeName, n.info.RPCAddr, n.info.HTTPAddr)
	}
}

// noteIngress says where HTTP requests go if the usual port is taken.
func (d *devCluster) noteIngress(c *client.Client) {
	_, port, err := net.SplitHostPort(d.nodes[0].info.Ingress)
	if usual := strconv.Itoa(agent.DefaultIngressPort); err == nil && port != usual {
		c.IO.Note("port %s is used by another program, so this cluster receives HTTP requests on port %s", usual, port)
	}
}

// socket returns the address of the first node's socket.
func (d *devCluster) socket() string {
	return rpc.SocketScheme + rpc.SocketPath(filepath.Join(d.dir, firstNode))
}

// offerSocket lets other commands find the cluster, by a link beside the place of an installed
// node's socket. found is false if another `dev` has the link, or if it can't be created.
func (d *devCluster) offerSocket() (withdraw func(), found bool) {
	nothing := func() {}
	dir, err := destination.LocalDir()
	link := destination.DevSocket(dir)
	if err != nil || rpc.Listens(rpc.SocketScheme+link) {
		return nothing, false
	}
	_, err = os.Stat(dir)
	made := errors.Is(err, fs.ErrNotExist)
	if os.MkdirAll(dir, 0o700) != nil {
		return nothing, false
	}
	target := strings.TrimPrefix(d.socket(), rpc.SocketScheme)
	_ = os.Remove(link) // a crashed process may have left it
	if os.Symlink(target, link) != nil {
		return nothing, false
	}
	return func() {
		if to, err := os.Readlink(link); err == nil && to == target { // another dev may have replaced it
			_ = os.Remove(link)
		}
		if made {
			_ = os.Remove(dir) // fails if it is in use
		}
	}, true
}

// devPorts returns five free ports: the default ones if usual is set and they are free.
func devPorts(usual bool) (ports [5]int, err error) {
	if usual {
		for n := range ports {
			ports[n] = 7400 + n
		}
		if allFree(ports) == nil {
			return ports, nil
		}
	}
	for range portTries {
		var held []net.Listener
		for n := range ports {
			l, listenErr := net.Listen("tcp", "127.0.0.1:0")
			if listenErr != nil {
				err = listenErr
				break
			}
			held = append(held, l)
			ports[n] = l.Addr().(*net.TCPAddr).Port
		}
		for _, l := range held {
			err = errors.Join(err, l.Close())
		}
		if err == nil {
			err = allFree(ports)
		}
		if err == nil {
			return ports, nil
		}
	}
	return ports, fmt.Errorf("no free ports on 127.0.0.1: %w", err)
}

// holdIngressPort takes a port for HTTP requests to guests, so that devPorts can't choose it too.
// It is the default one if usual is set and that is free.
func holdIngressPort(usual bool) (net.Listener, error) {
	if usual {
		if l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(agent.DefaultIngressPort))); err == nil {
			return l, nil
		}
	}
	return net.Listen("tcp", "127.0.0.1:0")
}

// allFree returns an error if one of the ports is taken. The first one is for gossip, which also
// needs UDP.
func allFree(ports [5]int) error {
	for _, port := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return err
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	u, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: ports[0]})
	if err != nil {
		return err
	}
	return u.Close()
}
