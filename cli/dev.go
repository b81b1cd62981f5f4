package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/node"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// maxDevNodes is the maximum number of nodes. One machine handles that many easily.
	maxDevNodes = 9
	// devReady is how long a node may take to join. Usually it takes a second.
	devReady = time.Minute
	// devLeave is the drain timeout. It is short because the whole cluster is discarded.
	devLeave = time.Second
)

func devCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "dev",
		Usage:     "run a temporary cluster for development, and reload an app or a module when it changes",
		ArgsUsage: "[MODULE|FILE] [-- ARG...]",
		Description: "Runs all nodes in this process, on 127.0.0.1, with their data in a temporary\n" +
			"directory. Other commands of the same user find the cluster.\n\n" +
			"An app FILE, or else wasmatrix.yaml in this directory, is built and deployed.\n" +
			"When files change, that is repeated for what depends on them. Errors appear in\n" +
			"the terminal and in the browser, and the version before keeps running.\n\n" +
			"If you give a MODULE (a .wasm file), it is started as with `wasmatrix run`,\n" +
			"and its output is printed. For modules with --http, and for those that only\n" +
			"handle HTTP requests, the URL is printed, too. When the file or a directory of\n" +
			"--files changes, a new instance replaces the old one. If the new one fails to\n" +
			"start, the old one keeps running.\n\n" +
			"Ctrl-C stops everything and deletes the data. Compiled code stays in the user's\n" +
			"cache directory, so a large module starts faster the next time.",
		Flags: slices.Concat([]cli.Flag{
			&cli.GenericFlag{Name: "nodes", Value: flags.Whole(1), Usage: "start `N` nodes", EnvVars: flags.Env("nodes")},
			&cli.BoolFlag{
				Name: "no-open", EnvVars: flags.Env("no-open"),
				Usage: "don't open the status page in a browser",
			},
			&cli.BoolFlag{
				Name: "watch", Value: true, Usage: "reload the app or module when its files change", EnvVars: flags.Env("watch"),
			},
			&cli.StringFlag{
				Name: "log-level", Value: "error", EnvVars: flags.Env("log-level"),
				Usage: "minimum log `LEVEL` of the nodes: debug, info, warn or error",
			},
		}, deploy.VariableFlags(), spec.Flags()),
		Action: func(c *cli.Context) error { return runDev(c, build) },
	}
}

func runDev(c *cli.Context, build Build) (err error) {
	nodes := c.Int("nodes")
	if nodes < 1 || nodes > maxDevNodes {
		return usage.Errorf(c, "--nodes %d: must be between 1 and %d", nodes, maxDevNodes)
	}
	level := new(slog.LevelVar)
	if err := level.UnmarshalText([]byte(c.String("log-level"))); err != nil {
		return usage.Errorf(c, "--log-level %q: must be debug, info, warn or error", c.String("log-level"))
	}
	// Guests and nodes write concurrently.
	c.App.Writer, c.App.ErrWriter = output.LockWriter(c.App.Writer), output.LockWriter(c.App.ErrWriter)
	client := client.New(c)
	app, err := newDevApp(client)
	if err != nil {
		return err
	}
	var module *devModule
	if app == nil && (c.Args().Present() || c.String("static") != "") {
		if module, err = newDevModule(client); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp("", "wasmatrix-dev-")
	if err != nil {
		return fmt.Errorf("create a directory for the nodes' data: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, stop := exit.UntilSignal(c.Context, func(code int) {
		_ = os.RemoveAll(dir) // os.Exit skips the deferred call
		os.Exit(code)
	})
	defer stop()
	ctx, hungUp := signal.NotifyContext(ctx, syscall.SIGHUP) // the terminal was closed
	defer hungUp()

	log := slog.New(slog.NewTextHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: level}))
	cluster := &devCluster{dir: dir, token: identity.NewJoinToken(identity.Voter), build: build, log: log}
	defer func() {
		level.Set(slog.LevelError + 1) // nodes that stop simultaneously log errors about each other
		cluster.stop()
	}()
	for range nodes {
		if err := cluster.add(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
	}
	client.Dial(destination.Destination{Addr: cluster.socket()})
	defer client.Close()
	withdraw, found := cluster.offerSocket()
	defer withdraw()
	if found {
		client.PrecedeLogin()
	}
	cluster.printAddresses(c.App.Writer)
	cluster.noteIngress(client)
	viewer, err := createViewer(ctx, client, "dev")
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	page, err := offerPage(ctx, client, cluster.nodes[0].info.HTTPAddr, viewer)
	if err != nil {
		return err
	}
	if !found {
		fmt.Fprintf(c.App.Writer, "To use other commands with this cluster: export WASMATRIX_ADDR=%s\n", cluster.socket())
	}
	fmt.Fprintln(c.App.Writer, "Press Ctrl-C to stop the cluster and delete its data.")
	g.Go(page)
	g.Go(func() error { return cluster.wait(ctx) })
	if app != nil {
		app.ingress, app.page = cluster.nodes[0].info.Ingress, &cluster.page
		app.start(ctx, g)
	}
	if module != nil {
		module.ingress = cluster.nodes[0].info.Ingress
		g.Go(func() error { return module.run(ctx) })
	}
	return g.Wait()
}

// devCluster is a cluster whose nodes run in this process.
type devCluster struct {
	dir   string
	token identity.JoinToken
	build Build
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

// add starts another node and waits until it has joined the cluster.
func (d *devCluster) add(ctx context.Context) error {
	number := len(d.nodes) + 1
	ports, err := devPorts(number == 1)
	if err != nil {
		return err
	}
	total, err := hostMemory()
	if err != nil {
		return fmt.Errorf("determine the host's memory: %w", err)
	}
	ingress, err := devIngressPort(number == 1)
	if err != nil {
		return err
	}
	ready := make(chan node.Info, 1)
	name := "dev" + strconv.Itoa(number)
	cfg := node.Config{
		NodeName: name, DataDir: filepath.Join(d.dir, name), Bind: "127.0.0.1", JoinToken: &d.token,
		GossipPort: ports[0], RPCPort: ports[1], HTTPPort: ports[2], NATSPort: ports[3], NATSRoutePort: ports[4],
		IngressPort: ingress, IngressOptional: true, IngressWrap: d.page.before,
		Voters: 3, MinVoters: 3, GossipProfile: node.GossipLocal, TimingMultiplier: 1,
		Version: d.build.Version, Commit: d.build.Commit,
		Log: d.log, Ready: func(info node.Info) { ready <- info },
	}
	cfg.MaxInstances, cfg.MaxMemory = 10_000, uint64(float64(total)*memoryShare)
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
	if usual := strconv.Itoa(defaultIngressPort); err == nil && port != usual {
		c.IO.Note("port %s is used by another program, so this cluster receives HTTP requests on port %s", usual, port)
	}
}

// socket returns the address of the first node's socket.
func (d *devCluster) socket() string {
	return rpc.SocketScheme + rpc.SocketPath(filepath.Join(d.dir, "dev1"))
}

// offerSocket lets other commands find the cluster without --addr, by a link where the socket of an
// installed node would be. found is false if there is such a node, or the link can't be created.
func (d *devCluster) offerSocket() (withdraw func(), found bool) {
	nothing := func() {}
	if _, taken := destination.LocalNode(); taken {
		return nothing, false
	}
	dir, err := destination.LocalDir()
	if err != nil {
		return nothing, false
	}
	_, err = os.Stat(dir)
	made := errors.Is(err, fs.ErrNotExist)
	if os.MkdirAll(dir, 0o700) != nil {
		return nothing, false
	}
	link, target := rpc.SocketPath(dir), strings.TrimPrefix(d.socket(), rpc.SocketScheme)
	_ = os.Remove(link) // a crashed process may have left it
	if os.Symlink(target, link) != nil {
		return nothing, false
	}
	return func() {
		if to, err := os.Readlink(link); err == nil && to == target { // otherwise a node has replaced it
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
	const tries = 10 // another process may take a port after it was found free
	for range tries {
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

// devIngressPort returns a free port for HTTP requests to guests: the default one if usual is set
// and it is free.
func devIngressPort(usual bool) (int, error) {
	var l net.Listener
	err := errors.New("not tried")
	if usual {
		l, err = net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(defaultIngressPort)))
	}
	if err != nil {
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return 0, err
		}
	}
	return l.Addr().(*net.TCPAddr).Port, l.Close()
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
