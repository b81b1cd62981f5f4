package agent

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	"github.com/wasmatrix/wasmatrix/node"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// MemoryShare is the default share of the host's memory that instances may use. The rest is for the
// node itself and the host.
const MemoryShare = 0.8

// DefaultIngressPort is the port for HTTP requests to guests. If it is taken, nodes start without.
const DefaultIngressPort = 8080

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

// nodeConfig converts settings into the configuration of a node. The error joins all problems.
func nodeConfig(s *settings, build Build) (node.Config, error) {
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
	cfg.RecordCrashes, cfg.BoundsChecks = true, s.Bool("bounds-checks")
	cfg.Etcd.Endpoints = flags.SplitCommas(s.StringSlice("etcd-endpoints"))
	cfg.Etcd.User, cfg.Etcd.PasswordFile = s.String("etcd-user"), s.String("etcd-password-file")
	cfg.Etcd.CAFile = s.String("etcd-ca-file")
	cfg.Etcd.CertFile, cfg.Etcd.KeyFile = s.String("etcd-cert-file"), s.String("etcd-key-file")
	cfg.EventWebhooks.URLs = flags.SplitCommas(s.StringSlice("event-webhook"))
	cfg.EventWebhooks.SecretFile = s.String("event-webhook-secret-file")
	cfg.KeepLogs = s.Duration("keep-logs")
	readHTTPS(s, &cfg)
	var errs []error
	var err error
	if cfg.Labels, err = flags.ParsePairs(flags.SplitCommas(s.StringSlice("label"))); err != nil {
		errs = append(errs, fmt.Errorf("--label: %w", err))
	}
	cfg.IngressTrustForwardedHost = s.Bool("ingress-trust-forwarded-host")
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
	cfg.NewIdentity = s.Bool("new-identity")
	if !node.HasIdentity(cfg.DataDir) { // otherwise it needs neither, and the token's file may be gone
		errs = append(errs, cfg.CheckJoin())
		if cfg.JoinToken, err = joinTokenOf(s.String("join-token")); err != nil {
			errs = append(errs, fmt.Errorf("--join-token: %w", err))
		}
		errs = append(errs, bootstrapFrom(s, &cfg))
	} else if from := s.String("bootstrap-from"); from != "" { // an interrupted restore may need it
		cfg.SnapshotContents = snapshot.SourceOf(s.Context, from).Contents()
	}
	if s.given("max-cpu") && cfg.MaxCPU == 0 { // which would mean the default
		errs = append(errs, errors.New("--max-cpu 0: want at least 1 millicore"))
	}
	if cfg.MaxMemory, err = maxMemory(s); err != nil {
		errs = append(errs, err)
		cfg.MaxMemory = 1 << 30 // any valid value, so that Validate doesn't report it again
	}
	if total, err := HostMemory(); err == nil {
		cfg.UsableMemory = uint64(float64(total) * MemoryShare)
	}
	errs = append(errs, readExternalAccount(s, &cfg))
	return cfg, errors.Join(append(errs, cfg.Validate())...)
}

// readHTTPS copies the settings for certificates and redirects. ACME changes the default ports to
// those at which an authority asks.
func readHTTPS(s *settings, cfg *node.Config) {
	cfg.ACME.Email, cfg.ACME.Authority = strings.TrimSpace(s.String("ingress-acme")), strings.TrimSpace(s.String("ingress-acme-ca"))
	cfg.ACME.Allow, cfg.ACME.Ask = flags.SplitCommas(s.StringSlice("ingress-acme-allow")), s.String("ingress-acme-ask")
	cfg.RedirectPort, cfg.FormerPort = s.Int("ingress-redirect-port"), s.Int("ingress-former-port")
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
	total, err := HostMemory()
	if err != nil {
		return 0, fmt.Errorf("can't determine the host's memory (%w): set --max-memory", err)
	}
	return uint64(float64(total) * MemoryShare), nil
}

// bootstrapFrom lets a node create its cluster from a snapshot. That begins with the authority: a
// user's token contains the hash of the authority, so it works with no other one.
func bootstrapFrom(s *settings, cfg *node.Config) error {
	from, to := snapshot.SourceOf(s.Context, s.String("bootstrap-from")), s.String("bootstrap-to")
	switch {
	case from.Name == "" && to != "":
		return errors.New("--bootstrap-to needs --bootstrap-from with the URL of a backup")
	case from.Name == "" && (cfg.NewIdentity || from.BucketAt != ""):
		return errors.New("--new-identity and --bucket-at need --bootstrap-from; a node that joins needs none of them")
	case cfg.NewIdentity && cfg.BootstrapExpect == 0 && (len(cfg.Join) > 0 || cfg.JoinToken != nil):
		return errors.New("--new-identity creates a cluster with new tokens; leave out --join and --join-token, " +
			"which may be those of the old cluster")
	case isRelative(from.BucketAt):
		return fmt.Errorf("--bucket-at %q would mean another time after a restart; give the date and the time", from.BucketAt)
	case from.Name == "" || len(cfg.Join) > 0 && cfg.BootstrapExpect == 0:
		return nil
	case cfg.Insecure:
		return errors.New("--insecure and --bootstrap-from exclude each other")
	}
	var err error
	if from.Complete = strings.EqualFold(strings.TrimSpace(to), "complete"); to != "" && !from.Complete {
		if from.At, err = moment.Parse(to, time.Now()); err != nil {
			return fmt.Errorf("--bootstrap-to %q: %w", to, err)
		}
	}
	if !s.Bool("bootstrap-incomplete") {
		from.Incomplete = func(advice string) error {
			return rpc.Errorf(rpc.InvalidRequest,
				"%s, or set --bootstrap-to complete; --bootstrap-incomplete restores the available data", advice)
		}
	}
	from.Scratch = node.BootstrapPath(cfg.DataDir) + ".parts" // the directory for temporary files may be in memory
	if cfg.Snapshot, cfg.SnapshotContents, err = snapshot.OpenForBootstrap(s.Context.Context, from); err != nil {
		return fmt.Errorf("--bootstrap-from: %w", err)
	}
	return nil
}

// isRelative reports whether the meaning of a time depends on the day on which it is read.
func isRelative(text string) bool {
	today, err := moment.Parse(text, time.Now())
	later, _ := moment.Parse(text, time.Now().AddDate(0, 0, 2))
	return err == nil && !today.Equal(later)
}

// readExternalAccount copies --ingress-acme-eab.
func readExternalAccount(s *settings, cfg *node.Config) error {
	text, err := flags.ReadValue(s.String("ingress-acme-eab"))
	if err == nil && text != "" {
		cfg.ACME.External, err = node.ParseExternalAccount(text)
	}
	if err != nil {
		return fmt.Errorf("--ingress-acme-eab: %w", err)
	}
	return nil
}
