package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/node"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// memoryShare is the default share of the host's memory that instances may use. The rest is for the
// node itself and the host.
const memoryShare = 0.8

// defaultIngressPort is the port for HTTP requests to guests. If it is taken, nodes start without.
const defaultIngressPort = 8080

func agentCommand(build Build) *cli.Command {
	return &cli.Command{
		Name:      "agent",
		Usage:     "run a node",
		ArgsUsage: " ",
		Description: "Starts a node in the foreground. With --join, the node joins an existing\n" +
			"cluster and keeps retrying until it succeeds. Without --join, and with an\n" +
			"empty data directory, it creates a new cluster.\n\n" +
			"SIGTERM or SIGINT makes the node leave the cluster gracefully; a second\n" +
			"signal stops it immediately.\n\n" +
			"Nodes and users authenticate each other. On a host of the cluster,\n" +
			"`wasmatrix join-token` prints the command that adds another host.\n\n" +
			"OpenTelemetry's OTEL_* environment variables enable tracing, for this and\n" +
			"all other commands.\n\n" +
			"    wasmatrix agent --bind 10.0.0.5\n" +
			"    wasmatrix agent --bind 10.0.0.6 --join 10.0.0.5 --join-token @token.txt",
		Flags: agentFlags(),
		Action: func(c *cli.Context) error {
			if _, err := usage.Exactly(c); err != nil {
				return err
			}
			return startAgent(c, build)
		},
	}
}

// agentError is the error that ended a node, with the format of its log.
type agentError struct {
	error

	logFormat string
}

func (e *agentError) Unwrap() error { return e.error }

func runAgent(c *cli.Context, build Build, s *settings) error {
	log, err := newLog(s)
	if err != nil {
		return s.invalid(err)
	}
	defer log.Level.Close()
	cfg, err := agentConfig(s, build)
	if err != nil {
		return s.invalid(err)
	}
	cfg.Log, cfg.Logging = log.Logger(), log
	systemd, err := newSupervisor(cfg)
	if err != nil {
		return err
	}
	cfg.Pulse = systemd.pulse()
	cfg.Ready = func(info node.Info) {
		systemd.ready(info)
		logNextSteps(cfg.Log.With("node", info.NodeName), cfg, info)
	}
	ctx, stop := exit.UntilSignal(c.Context, os.Exit)
	defer stop()
	reload := newReloader(c, build, s, cfg, log)
	cfg.Settings = reload.describe
	changes, stopReloading := reload.atHangup(ctx)
	defer stopReloading()
	cfg.Changes = changes
	if err = node.Run(ctx, cfg); err != nil {
		systemd.failed(err)
	}
	return err
}

// agentFlags returns the flags of a node. They are the only definition of its settings: the
// environment variables, the keys of the configuration file and the reference are derived from
// them.
func agentFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "config", EnvVars: flags.Env("config"),
			Usage: "YAML configuration `FILE`; flags and environment variables override it; SIGHUP reloads it",
		},
		&cli.BoolFlag{
			Name: "check-config", EnvVars: flags.Env("check-config"),
			Usage: "check the configuration, print the settings that differ from the defaults, and exit",
		},
		&cli.StringSliceFlag{
			Name: "join", EnvVars: flags.Env("join"),
			Usage: "join the cluster through the gossip `ADDRESSES` of any members; repeatable or comma-separated",
		},
		&cli.StringFlag{
			Name: "join-token", EnvVars: flags.Env("join-token"),
			Usage: "`TOKEN` that lets this node join the cluster; with --bootstrap-expect, the secret that the founding nodes " +
				"share; @FILE reads it from a file; ignored once the node has joined",
		},
		&cli.BoolFlag{
			Name: "insecure", EnvVars: flags.Env("insecure"),
			Usage: "use neither TLS nor authentication; requires a loopback --bind",
		},
		&cli.GenericFlag{
			Name: "bootstrap-expect", Value: flags.Whole(0), EnvVars: flags.Env("bootstrap-expect"),
			Usage: "wait for `N` nodes, then create the cluster together; set the same number on all of them",
		},
		&cli.StringFlag{
			Name: "bootstrap-from", EnvVars: flags.Env("bootstrap-from"),
			Usage: "create the cluster with the authority and the tokens in this snapshot `FILE`; used only if this node creates it",
		},
		&cli.StringFlag{
			Name: "cluster-name", Value: "wasmatrix", EnvVars: flags.Env("cluster-name"),
			Usage: "`NAME` of the cluster; used only if this node creates it",
		},
		&cli.StringFlag{
			Name: "name", DefaultText: "host name", EnvVars: flags.Env("name"),
			Usage: "`NAME` of this node, unique in the cluster",
		},
		&cli.StringFlag{
			Name: "data-dir", DefaultText: "/var/lib/wasmatrix as root, else $XDG_DATA_HOME/wasmatrix", EnvVars: flags.Env("data-dir"),
			Usage: "store the node's data in this `DIR`",
		},
		&cli.StringFlag{
			Name: "bind", Value: "127.0.0.1", EnvVars: flags.Env("bind"),
			Usage: "`IP` address to listen on, for all ports",
		},
		&cli.StringFlag{
			Name: "advertise", DefaultText: "from --bind, else that of the default route", EnvVars: flags.Env("advertise"),
			Usage: "`IP` address at which other nodes reach this one",
		},
		&cli.GenericFlag{
			Name: "gossip-port", Value: flags.Whole(7400), Usage: "`PORT` for gossip, TCP and UDP", EnvVars: flags.Env("gossip-port"),
		},
		&cli.GenericFlag{Name: "rpc-port", Value: flags.Whole(7401), Usage: "`PORT` for gRPC and Raft", EnvVars: flags.Env("rpc-port")},
		&cli.GenericFlag{
			Name: "http-port", Value: flags.Whole(7402), EnvVars: flags.Env("http-port"),
			Usage: "`PORT` for the status page, the JSON API and metrics",
		},
		&cli.GenericFlag{
			Name: "nats-port", Value: flags.Whole(0), DefaultText: "0 (closed)", EnvVars: flags.Env("nats-port"),
			Usage: "`PORT` for NATS clients that exchange messages with guests, with the token of a user",
		},
		&cli.GenericFlag{
			Name: "nats-route-port", Value: flags.Whole(7404), EnvVars: flags.Env("nats-route-port"),
			Usage: "`PORT` for messaging between nodes",
		},
		&cli.GenericFlag{
			Name: "ingress-port", Value: flags.Whole(defaultIngressPort), EnvVars: flags.Env("ingress-port"),
			Usage: "`PORT` for HTTP requests to guests; 0 turns it off; 443 by default with --ingress-acme",
		},
		&cli.StringFlag{
			Name: "ingress-bind", DefaultText: "from --bind", EnvVars: flags.Env("ingress-bind"),
			Usage: "`IP` address to listen on for HTTP requests to guests",
		},
		&cli.StringFlag{
			Name: "ingress-tls", EnvVars: flags.Env("ingress-tls"),
			Usage: "use HTTPS for these requests, with the certificates NAME.crt and keys NAME.key in `DIR`. They are chosen by server " +
				"name and reloaded when they change. The port then rejects plain HTTP",
		},
		&cli.StringFlag{
			Name: "ingress-acme", EnvVars: flags.Env("ingress-acme"),
			Usage: "use HTTPS, and obtain and renew certificates for the host names of routes, with this `EMAIL` address as the " +
				"contact. This accepts the authority's terms. It must reach port 80 or 443; set the same on all nodes",
		},
		&cli.StringFlag{
			Name: "ingress-acme-ca", Value: node.LetsEncrypt, DefaultText: "Let's Encrypt", EnvVars: flags.Env("ingress-acme-ca"),
			Usage: "`URL` of the directory of the ACME authority",
		},
		&cli.StringSliceFlag{
			Name: "ingress-acme-allow", EnvVars: flags.Env("ingress-acme-allow"),
			Usage: "let this host `NAME` below a wildcard route get a certificate on demand; repeatable or comma-separated",
		},
		&cli.StringFlag{
			Name: "ingress-acme-ask", EnvVars: flags.Env("ingress-acme-ask"),
			Usage: "let a name below a wildcard route get a certificate on demand if its guest answers `PATH`?domain=NAME with that name",
		},
		&cli.GenericFlag{
			Name: "ingress-redirect-port", Value: flags.Whole(0), DefaultText: "80 with --ingress-acme, else 0 (closed)",
			EnvVars: flags.Env("ingress-redirect-port"),
			Usage:   "answer plain HTTP on this `PORT` with a redirect to HTTPS, and ACME challenges",
		},
		&cli.StringSliceFlag{
			Name: "ingress-trusted-proxy", EnvVars: flags.Env("ingress-trusted-proxy"),
			Usage: "keep the X-Forwarded-* headers of proxies with these `CIDR` addresses; repeatable or comma-separated",
		},
		&cli.StringFlag{
			Name: "ingress-log", Value: "off", EnvVars: flags.Env("ingress-log"),
			Usage: "write an access log of these requests to stdout in this `FORMAT`: off, common or json",
		},
		&cli.GenericFlag{
			Name: "voters", Value: flags.Whole(3), EnvVars: flags.Env("voters"),
			Usage: "keep `N` Raft voters in the cluster (an odd number); the other nodes are agents only",
		},
		&cli.GenericFlag{
			Name: "min-voters", Value: flags.Whole(3), EnvVars: flags.Env("min-voters"),
			Usage: "once there are `N` voters, keep the vote of a missing one until another node takes it; " +
				"with 1, the last voter acknowledges writes alone",
		},
		&cli.StringSliceFlag{
			Name: "label", EnvVars: flags.Env("label"),
			Usage: "node label `K=V`, matched by placement constraints; repeatable or comma-separated",
		},
		&cli.GenericFlag{
			Name: "max-instances", Value: flags.Whole(10_000), EnvVars: flags.Env("max-instances"),
			Usage: "run at most `N` instances on this node",
		},
		&cli.StringFlag{
			Name: "max-memory", DefaultText: "80% of RAM", EnvVars: flags.Env("max-memory"),
			Usage: "accept instances until their memory limits add up to `SIZE`",
		},
		&cli.GenericFlag{
			Name: "max-cpu", Value: flags.Millicores(), DefaultText: "1000 per core", EnvVars: flags.Env("max-cpu"),
			Usage: "accept instances until their CPU reservations (run --cpu) add up to `N` millicores",
		},
		&cli.StringFlag{
			Name: "gossip-profile", Value: node.GossipLAN, EnvVars: flags.Env("gossip-profile"),
			Usage: "failure detection `PROFILE`: lan (3s), or local (1s), which requires a fast network and idle CPU",
		},
		&cli.GenericFlag{
			Name: "timing-multiplier", Value: flags.Factor(1), EnvVars: flags.Env("timing-multiplier"),
			Usage: "multiply gossip and Raft timeouts by `FACTOR`, for slow networks or hosts",
		},
		&cli.GenericFlag{
			Name: "node-loss-grace", Value: flags.Duration(0), EnvVars: flags.Env("node-loss-grace"),
			DefaultText: "2s; 250ms with --gossip-profile local",
			Usage:       "wait this `TIME` for a dead node to return before starting its instances elsewhere",
		},
		&cli.GenericFlag{
			Name: "drain-timeout", Value: flags.Duration(30 * time.Second), EnvVars: flags.Env("drain-timeout"),
			Usage: "maximum `TIME` for a graceful shutdown, including moving instances to other nodes",
		},
		&cli.StringSliceFlag{
			Name: "etcd-endpoints", EnvVars: flags.Env("etcd-endpoints"),
			Usage: "mirror the lists of nodes and providers to the etcd at `ADDRESSES` (HOST:PORT); repeatable " +
				"or comma-separated; set the same on all nodes",
		},
		&cli.StringFlag{Name: "etcd-user", Usage: "etcd `USER` name", EnvVars: flags.Env("etcd-user")},
		&cli.StringFlag{
			Name: "etcd-password-file", EnvVars: flags.Env("etcd-password-file"),
			Usage: "`FILE` that contains the etcd user's password",
		},
		&cli.StringFlag{
			Name: "etcd-ca-file", EnvVars: flags.Env("etcd-ca-file"),
			Usage: "`FILE` with CA certificates to verify etcd's certificate; enables TLS",
		},
		&cli.StringFlag{
			Name: "etcd-cert-file", EnvVars: flags.Env("etcd-cert-file"),
			Usage: "`FILE` with the client certificate for etcd",
		},
		&cli.StringFlag{
			Name: "etcd-key-file", EnvVars: flags.Env("etcd-key-file"),
			Usage: "`FILE` with the private key of the client certificate",
		},
		&cli.StringSliceFlag{
			Name: "event-webhook", EnvVars: flags.Env("event-webhook"),
			Usage: "send cluster events to this `URL` as CloudEvents; repeatable or comma-separated (escape a " +
				"comma in a URL as %2C); set the same on all nodes",
		},
		&cli.StringFlag{
			Name: "event-webhook-secret-file", EnvVars: flags.Env("event-webhook-secret-file"),
			Usage: "`FILE` with the key that signs webhook requests",
		},
		&cli.StringFlag{
			Name: "log-level", Value: "info", EnvVars: flags.Env("log-level"),
			Usage: "minimum log `LEVEL`: debug, info, warn or error",
		},
		&cli.StringFlag{Name: "log-format", Value: "text", Usage: "log `FORMAT`: text or json", EnvVars: flags.Env("log-format")},
	}
}

// lossGrace returns how long a dead node may take to return before its instances start elsewhere.
// Waiting for a quick restart is cheaper than moving them, but the local profile asks for speed.
func lossGrace(s *settings) time.Duration {
	switch {
	case s.given("node-loss-grace"):
		return s.Duration("node-loss-grace")
	case s.String("gossip-profile") == node.GossipLocal:
		return 250 * time.Millisecond
	}
	return 2 * time.Second
}

// agentConfig converts settings into the configuration of a node. The error joins all problems.
func agentConfig(s *settings, build Build) (node.Config, error) {
	cfg := node.Config{
		NodeName:         s.String("name"),
		DataDir:          s.String("data-dir"),
		Bind:             s.ip("bind"),
		Advertise:        s.ip("advertise"),
		GossipPort:       s.Int("gossip-port"),
		RPCPort:          s.Int("rpc-port"),
		HTTPPort:         s.Int("http-port"),
		NATSPort:         s.Int("nats-port"),
		NATSRoutePort:    s.Int("nats-route-port"),
		IngressPort:      s.Int("ingress-port"),
		IngressOptional:  !s.given("ingress-port"),
		IngressBind:      s.ip("ingress-bind"),
		IngressTLS:       s.String("ingress-tls"),
		IngressLog:       s.String("ingress-log"),
		AccessLog:        s.App.Writer,
		Join:             flags.SplitCommas(s.StringSlice("join")),
		BootstrapExpect:  s.Int("bootstrap-expect"),
		ClusterName:      s.String("cluster-name"),
		Insecure:         s.Bool("insecure"),
		Voters:           s.Int("voters"),
		MinVoters:        s.Int("min-voters"),
		TimingMultiplier: s.Float64("timing-multiplier"),
		GossipProfile:    s.String("gossip-profile"),
		Version:          build.Version,
		Commit:           build.Commit,
	}
	cfg.MaxCPU = int(min(s.Uint64("max-cpu"), math.MaxInt))
	cfg.MaxInstances = s.Int("max-instances")
	cfg.NodeLossGrace, cfg.DrainTimeout = lossGrace(s), s.Duration("drain-timeout")
	cfg.RaiseProcessors = os.Getenv("GOMAXPROCS") == "" // otherwise respect the operator's choice
	cfg.Etcd.Endpoints = flags.SplitCommas(s.StringSlice("etcd-endpoints"))
	cfg.Etcd.User, cfg.Etcd.PasswordFile = s.String("etcd-user"), s.String("etcd-password-file")
	cfg.Etcd.CAFile = s.String("etcd-ca-file")
	cfg.Etcd.CertFile, cfg.Etcd.KeyFile = s.String("etcd-cert-file"), s.String("etcd-key-file")
	cfg.EventWebhooks.URLs = flags.SplitCommas(s.StringSlice("event-webhook"))
	cfg.EventWebhooks.SecretFile = s.String("event-webhook-secret-file")
	readHTTPS(s, &cfg)
	var errs []error
	var err error
	if cfg.Labels, err = flags.ParsePairs(flags.SplitCommas(s.StringSlice("label"))); err != nil {
		errs = append(errs, fmt.Errorf("--label: %w", err))
	}
	if cfg.IngressTrustedProxies, err = parsePrefixes(flags.SplitCommas(s.StringSlice("ingress-trusted-proxy"))); err != nil {
		errs = append(errs, fmt.Errorf("--ingress-trusted-proxy: %w", err))
	}
	if cfg.NodeName == "" {
		if cfg.NodeName, err = os.Hostname(); err != nil {
			errs = append(errs, fmt.Errorf("can't determine the host name (%w): set --name", err))
		}
	}
	if cfg.DataDir == "" {
		if cfg.DataDir, err = destination.DataDir(); err != nil {
			errs = append(errs, fmt.Errorf("can't determine a data directory (%w): set --data-dir", err))
		}
	}
	if !node.HasIdentity(cfg.DataDir) { // otherwise it needs neither, and the token's file may be gone
		errs = append(errs, cfg.CheckJoin())
		if cfg.JoinToken, err = joinTokenOf(s.String("join-token")); err != nil {
			errs = append(errs, fmt.Errorf("--join-token: %w", err))
		}
		errs = append(errs, bootstrapFrom(s, &cfg))
	}
	if s.given("max-cpu") && cfg.MaxCPU == 0 { // which would mean the default
		errs = append(errs, errors.New("--max-cpu 0: want at least 1 millicore"))
	}
	if cfg.MaxMemory, err = maxMemory(s); err != nil {
		errs = append(errs, err)
		cfg.MaxMemory = 1 << 30 // any valid value, so that Validate doesn't report it again
	}
	return cfg, errors.Join(append(errs, cfg.Validate())...)
}

// readHTTPS copies the settings for certificates and redirects. ACME changes the default ports to
// those at which an authority asks.
func readHTTPS(s *settings, cfg *node.Config) {
	cfg.ACME.Email, cfg.ACME.Authority = strings.TrimSpace(s.String("ingress-acme")), strings.TrimSpace(s.String("ingress-acme-ca"))
	cfg.ACME.Allow, cfg.ACME.Ask = flags.SplitCommas(s.StringSlice("ingress-acme-allow")), s.String("ingress-acme-ask")
	cfg.RedirectPort = s.Int("ingress-redirect-port")
	if cfg.ACME.Email == "" {
		return
	}
	if !s.given("ingress-port") {
		cfg.IngressPort, cfg.IngressOptional = 443, false
	}
	if !s.given("ingress-redirect-port") && cfg.IngressPort != 0 {
		cfg.RedirectPort, cfg.RedirectOptional = 80, true
	}
}

// parsePrefixes parses address ranges, such as 10.0.0.0/8, and single addresses.
func parsePrefixes(texts []string) (all []netip.Prefix, err error) {
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if addr, single := netip.ParseAddr(text); single == nil {
			prefix, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("%q: want addresses like 10.0.0.0/8 or 10.0.0.5", text)
		}
		all = append(all, prefix)
	}
	return all, nil
}

// joinTokenOf returns the token from a flag, or nil if it is empty.
func joinTokenOf(given string) (*identity.JoinToken, error) {
	if given == "" {
		return nil, nil
	}
	text, err := flags.ReadValue(given)
	if err != nil || strings.TrimSpace(text) == "" { // the systemd unit reads an empty file if there is no token
		return nil, err
	}
	token, err := identity.ParseJoinToken(text)
	return &token, err
}

func maxMemory(s *settings) (uint64, error) {
	if asked := s.String("max-memory"); asked != "" {
		n, err := flags.ParseSize(asked)
		if err != nil {
			return 0, fmt.Errorf("--max-memory: %w", err)
		}
		return n, nil
	}
	total, err := hostMemory()
	if err != nil {
		return 0, fmt.Errorf("can't determine the host's memory (%w): set --max-memory", err)
	}
	return uint64(float64(total) * memoryShare), nil
}

// logNextSteps logs the node's addresses and the commands to type next.
func logNextSteps(log *slog.Logger, cfg node.Config, info node.Info) {
	log.Info("ready", "node_id", info.NodeID, "cluster_id", info.ClusterID, "rpc_addr", info.RPCAddr)
	here := "" // what tells commands on this host where the node is
	if dir, err := destination.LocalDir(); err != nil || dir != cfg.DataDir {
		here = " --addr " + rpc.SocketScheme + rpc.SocketPath(cfg.DataDir)
	}
	log.Info("next: view the cluster", "command", "wasmatrix members"+here, "page", "wasmatrix ui"+here)
	if cfg.Bind == "127.0.0.1" {
		log.Info("this node is reachable from this host only; to add other hosts, set --bind to an address that they can reach")
		return
	}
	log.Info("next: add another host", "command", "wasmatrix join-token"+here)
}

// startAgent runs a node until a signal stops it. With --check-config, it only checks the settings.
func startAgent(c *cli.Context, build Build) error {
	if c.Bool("check-config") {
		return checkConfig(c, build)
	}
	node.CreatePrivateFiles()
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may go away
	s, err := readSettings(c)
	if err != nil {
		return err
	}
	if err := runAgent(c, build, s); err != nil {
		return &agentError{err, s.String("log-format")}
	}
	return nil
}
