package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/mirror"
	"github.com/wasmatrix/wasmatrix/controlplane/notify"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	"github.com/wasmatrix/wasmatrix/logging"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Config configures a node. The command line fills in the defaults.
type Config struct {
	// The node's name, unique in the cluster.
	NodeName string
	// The directory for all of the node's files.
	DataDir string
	// A directory for compiled code that several nodes may share; empty for one in DataDir.
	CodeDir string
	// The IP address on which all ports listen.
	Bind string
	// The IP address under which others reach the node; empty to derive it from Bind.
	Advertise string

	GossipPort int
	RPCPort    int
	HTTPPort   int
	// The ports of the node's messaging server: for NATS clients, or 0 for none, and for the servers
	// of other nodes.
	NATSPort      int
	NATSRoutePort int

	// The address for HTTP requests to guests; empty for Bind. With port 0, the node receives none. If
	// IngressOptional is set and the port is taken, the node starts anyway.
	IngressBind     string
	IngressPort     int
	IngressOptional bool
	// The directory of its certificates for HTTPS; empty for HTTP.
	IngressTLS string
	// How it gets certificates by itself; without an e-mail address, it gets none.
	ACME autotls.Settings
	// The port for redirects to HTTPS and for ACME challenges; 0 for none. If RedirectOptional is set
	// and the port can't be opened, the node starts anyway.
	RedirectPort     int
	RedirectOptional bool
	// A second such port; 0 for none.
	FormerPort int
	// IngressWrap puts a handler in front of the ingress; nil for none.
	IngressWrap func(http.Handler) http.Handler
	// The proxies whose X-Forwarded-* headers are kept.
	IngressTrustedProxies []netip.Prefix
	// Their X-Forwarded-Host also replaces a Host that a route names.
	IngressTrustForwardedHost bool
	// The format of its access log, "off", "common" or "json", and where that is written.
	IngressLog string
	AccessLog  io.Writer

	// Lets the node join a cluster; with BootstrapExpect, the secret that the founding nodes share.
	// Ignored once the node has its identity.
	JoinToken *identity.JoinToken
	// Whether the node works without TLS and authentication. Its ports must then be on loopback.
	Insecure bool
	// Whether the node belongs to `wasmatrix dev`, whose data needs no backup.
	Development bool

	// Gossip addresses of any members. If this and the data directory are empty, the node founds a
	// cluster.
	Join []string
	// How many nodes found the cluster together; 0 for a single node.
	BootstrapExpect int
	// A snapshot file; nil for none. If this node founds the cluster, it takes the authority and the
	// tokens from there, and leaves a copy at [BootstrapPath] for its caller to restore. The node
	// closes it.
	Snapshot io.ReadCloser
	// The contents of blobs that Snapshot leaves out; nil for none.
	SnapshotContents snapshotfile.Source
	// The cluster gets neither the authority nor the tokens of Snapshot.
	NewIdentity bool
	// The cluster's name if this node founds it; empty for the default.
	ClusterName string
	// How many Raft voters the cluster has while this node leads; an odd number.
	Voters int
	// How many of them keep their votes while they are missing, once the cluster has had so many; an
	// odd number.
	MinVoters int
	// How fast gossip detects dead nodes: GossipLAN or GossipLocal.
	GossipProfile string
	// Factor for all timeouts of gossip and Raft; normally 1.
	TimingMultiplier float64

	Tunable
	// Receives changed settings while the node runs; may be nil.
	Changes <-chan Tunable

	// The default of MaxMemory on this host, or 0 if it is unknown.
	UsableMemory uint64
	// Whether Go may use more processors than there are cores once guests run.
	RaiseProcessors bool
	// Whether guests get bounds checks even where guard pages could replace them.
	BoundsChecks bool
	// Whether crashes of the process are recorded in the data directory. Only one node of a process
	// can do that.
	RecordCrashes bool
	// The etcd that gets a copy of the node and provider lists; without endpoints there is no copy.
	Etcd mirror.Etcd
	// How long the node keeps the output, requests, runs and slow statements of instances; 0 for not
	// at all.
	KeepLogs time.Duration
	// The webhooks that receive the cluster's events.
	EventWebhooks notify.Webhooks

	Version string
	Commit  string       // of the source code from which the binary was built
	Log     *slog.Logger // nil for Logging's logger
	// Controls the level of Log and keeps its last lines; may be nil.
	Logging *logging.Log
	// Writes the current settings for a bug report; may be nil.
	Settings func(io.Writer) error
	// Called once, when the node has registered with a cluster.
	Ready func(Info)
	// For a supervisor of the process; the zero value for none.
	Pulse Pulse
}

// The values of --gossip-profile.
const (
	GossipLAN   = cluster.ProfileLAN
	GossipLocal = cluster.ProfileLocal
)

// Info describes a running node to the code that started it.
type Info struct {
	NodeID    string
	NodeName  string
	ClusterID string
	RPCAddr   string
	HTTPAddr  string
	Ingress   string // the address for HTTP requests to guests; empty if the node receives none
	Gossip    string
}

// Validate checks a configuration. Its errors name the flags.
func (c Config) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(fact.ValidName(c.NodeName),
		"--name %q: want 1 to 64 letters, digits, dots, dashes or underscores", c.NodeName)
	check(c.ClusterName == "" || fact.ValidName(c.ClusterName),
		"--cluster-name %q: want 1 to 64 letters, digits, dots, dashes or underscores", c.ClusterName)
	check(c.DataDir != "", "--data-dir is empty")
	check(net.ParseIP(c.Bind) != nil, "--bind %q is not an IP address", c.Bind)
	check(c.Advertise == "" || net.ParseIP(c.Advertise) != nil, "--advertise %q is not an IP address", c.Advertise)
	check(c.IngressBind == "" || net.ParseIP(c.IngressBind) != nil, "--ingress-bind %q is not an IP address", c.IngressBind)
	check(slices.Contains([]string{"", "off", "common", "json"}, c.IngressLog),
		"--ingress-log %q: want off, common or json", c.IngressLog)
	check(!c.Insecure || net.ParseIP(c.Bind).IsLoopback(),
		"--insecure needs a loopback --bind, such as 127.0.0.1: everyone who can reach %s could run code on this host", c.Bind)
	check(!c.Insecure || c.JoinToken == nil, "--insecure and --join-token exclude each other")
	flagOf := map[int]string{}
	for _, p := range []struct {
		flag string
		port int
	}{
		{"--gossip-port", c.GossipPort}, {"--rpc-port", c.RPCPort}, {"--http-port", c.HTTPPort},
		{"--nats-port", c.NATSPort}, {"--nats-route-port", c.NATSRoutePort}, {"--ingress-port", c.IngressPort},
		{"--ingress-redirect-port", c.RedirectPort}, {"--ingress-former-port", c.FormerPort},
	} {
		if p.port == 0 && (p.flag == "--nats-port" || strings.HasPrefix(p.flag, "--ingress-")) {
			continue
		}
		check(p.port > 0 && p.port < 65536, "%s %d: want a port from 1 to 65535", p.flag, p.port)
		check(flagOf[p.port] == "", "%s and %s are both %d: choose different ports", flagOf[p.port], p.flag, p.port)
		flagOf[p.port] = p.flag
	}
	check(c.Voters > 0 && c.Voters%2 == 1, "--voters %d: want an odd number", c.Voters)
	check(c.MinVoters > 0 && c.MinVoters%2 == 1, "--min-voters %d: want an odd number", c.MinVoters)
	check(c.BootstrapExpect >= 0, "--bootstrap-expect %d is negative", c.BootstrapExpect)
	check(c.GossipProfile == GossipLAN || c.GossipProfile == GossipLocal, "--gossip-profile %q: want lan or local",
		c.GossipProfile)
	check(c.TimingMultiplier >= 0.1 && c.TimingMultiplier <= 100, "--timing-multiplier %v: want from 0.1 to 100",
		c.TimingMultiplier)
	check(c.MaxInstances > 0, "--max-instances %d: want at least 1", c.MaxInstances)
	check(c.MaxCPU >= 0, "--max-cpu %d: want at least 1 millicore", c.MaxCPU)
	check(c.MaxMemory >= fact.PageBytes, "--max-memory %d: want at least 64KiB", c.MaxMemory)
	check(c.KeepLogs == 0 || c.KeepLogs >= time.Minute, "--keep-logs %s: want 0, or at least 1m, such as 7d", c.KeepLogs)
	check(c.NodeLossGrace > 0, "--node-loss-grace %s: want more than 0", c.NodeLossGrace)
	check(c.DrainTimeout > 0, "--drain-timeout %s: want more than 0", c.DrainTimeout)
	check(c.Pulse.Every == 0 || c.Pulse.Every > 0 && c.Pulse.Beat != nil && c.Pulse.Leaving != nil,
		"a pulse needs the callbacks Beat and Leaving")
	errs = append(errs, c.validateHTTPS(), c.Etcd.Validate(), c.EventWebhooks.Validate())
	return errors.Join(errs...)
}

func (c Config) ports() cluster.Ports {
	return cluster.Ports{Gossip: c.GossipPort, RPC: c.RPCPort, HTTP: c.HTTPPort}
}

// seeds returns Join as HOST:PORT.
func (c Config) seeds() []string {
	seeds := make([]string, len(c.Join))
	for i, text := range c.Join {
		seeds[i] = c.ports().JoinAddr(text)
	}
	return seeds
}

// advertised returns the IP address under which others reach the node.
func (c Config) advertised() (string, error) {
	if c.Advertise != "" {
		return c.Advertise, nil
	}
	if ip := net.ParseIP(c.Bind); !ip.IsUnspecified() {
		return c.Bind, nil
	}
	own, err := cluster.OwnAddr(c.DataDir, c.seeds())
	if err != nil {
		return "", fmt.Errorf("--bind %s listens on all addresses: %w; set --advertise to the one for other nodes", c.Bind, err)
	}
	return own.String(), nil
}
