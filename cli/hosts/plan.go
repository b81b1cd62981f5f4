package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/agent"
	"github.com/wasmatrix/wasmatrix/cli/hosts/probe"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// minMemory is what the kernel leaves of a host that is sold with 1 GB.
	minMemory = 700 << 20
	minDisk   = 2 << 30
	// minSystemd has introduced LoadCredential, with which the unit reads the join token.
	minSystemd = 247
	// maxSkew is the difference between clocks from which the cluster reports a problem.
	maxSkew = 5 * time.Second
)

// plan checks the hosts, and decides everything. It leaves only temporary files on them.
func (s *setup) plan(ctx context.Context) (err error) {
	if err := s.gather(ctx); err != nil {
		return err
	}
	if s.first, err = chooseFirst(s.hosts); err != nil {
		return err
	}
	if s.first.member() {
		if err := s.first.query(ctx, &s.members, "members"); err != nil {
			nameNodes(s.hosts, nil)
			return errors.Join(s.first.failed(err), s.checkLinks(ctx, nil)) // a firewall may be the cause
		}
	}
	nameNodes(s.hosts, s.members)
	if err := s.chooseSettings(); err != nil {
		return err
	}
	if empty := filter(s.hosts, (*host).empty); len(empty) > 0 {
		if err := s.checkEmpty(ctx, empty); err != nil {
			return err
		}
		if err := s.allowMissingSettings(ctx); err != nil {
			return err
		}
	} else if find(s.hosts, s.lacksHTTPS) == nil {
		return s.checkRunning(ctx)
	}
	if err := s.planHTTPS(ctx); err != nil {
		return err
	}
	if err := s.checkSettings(ctx); err != nil {
		return err
	}
	s.say(s.first, "testing the ports and the network of all hosts")
	if err := s.chooseNetwork(ctx); err != nil {
		return err
	}
	return checkSeeds(s.hosts, s.first, s.members)
}

// checkRunning checks a cluster that stays as it is. Closed ports don't keep the user from signing
// in, or from starting stopped nodes.
func (s *setup) checkRunning(ctx context.Context) error {
	if err := checkSeeds(s.hosts, s.first, s.members); err != nil {
		return err
	}
	err := s.checkLinks(ctx, s.members)
	if err == nil || s.c.Bool("plan") {
		return err
	}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		s.c.IO.Remark("%s", line)
	}
	return nil
}

// gather connects to the named hosts. If none belongs to a cluster, it adds those of the login.
func (s *setup) gather(ctx context.Context) error {
	named := s.c.Args().Slice()
	if err := s.connect(ctx, named); err != nil {
		return err
	}
	founded := find(s.hosts, func(h *host) bool { return h.clusterID != "" || h.config.founds() })
	if s.login == nil || s.c.Bool("new") || founded != nil {
		return nil
	}
	s.connectKnown(ctx)
	s.drop(func(h *host) bool {
		if isNamed := slices.Contains(named, h.target); isNamed || !h.member() {
			return !isNamed
		}
		same, err := s.signedIn(ctx, h)
		if err != nil {
			s.say(h, "%s", err)
		}
		return !same
	})
	if len(s.hosts) == len(named) {
		return fmt.Errorf("you are signed in to %s. To add hosts to it, also name one that runs its node; "+
			"to create another cluster, add --new", s.login)
	}
	s.c.IO.Remark("the hosts join %s, to which you are signed in; --new creates another cluster instead", s.login)
	if s.c.Bool("plan") {
		return nil
	}
	return s.confirm(ctx, "give "+strings.Join(named, ", ")+" access to that cluster's keys and data")
}

// chooseFirst returns the host whose cluster the others join. It returns an error if the hosts have
// two clusters, or anything that `cluster up` would have to replace.
func chooseFirst(hosts []*host) (*host, error) {
	err := each(hosts, func(h *host) error {
		switch {
		case h.empty() && h.customUnit():
			return errors.New("its unit wasmatrix has a custom command or environment, so it may have a node with data elsewhere; " +
				"start that node, or remove the files that `systemctl cat wasmatrix` shows")
		case h.config.ours() && h.clusterID != "" && h.pid == "" && (h.disabled || h.binary == ""):
			return fmt.Errorf("its node is stopped and disabled. After its removal, leave the host out, or delete its data with "+
				"`wasmatrix cluster remove %s`; otherwise run `sudo systemctl enable wasmatrix` there", h.target)
		case h.config.ours() || h.member():
		case !h.empty():
			return fmt.Errorf("%s has data, but the unit wasmatrix runs no member of a cluster; start that node, "+
				"or stop it and move its data and %s away", h.dataDir, configFile)
		case len(h.config.values) > 0:
			return fmt.Errorf("%s has settings already; start that node yourself, or move the file away", configFile)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	founded := filter(hosts, func(h *host) bool { return h.clusterID != "" || !h.empty() && h.config.founds() })
	if len(founded) == 0 {
		return cmp.Or(find(hosts, func(h *host) bool { return h.config.founds() }), find(hosts, (*host).empty), hosts[0]), nil
	}
	for _, h := range founded[1:] {
		if h.clusterID == "" || h.clusterID != founded[0].clusterID {
			return nil, twoClusters(founded[0], h)
		}
	}
	return cmp.Or(find(founded, (*host).member), founded[0]), nil
}

func twoClusters(a, b *host) error {
	return fmt.Errorf("%s and %s belong to different clusters, which can't be merged; leave one of them out", a.target, b.target)
}

// checkSeeds returns an error if an earlier run has told a host to join nodes that this run doesn't
// see. They may have created a cluster.
func checkSeeds(hosts []*host, first *host, members []api.Member) error {
	var seen []netip.Addr
	for _, h := range hosts {
		seen = append(seen, h.candidates()...)
	}
	for _, m := range members {
		seen = append(seen, ipOf(m.GossipAddr))
	}
	return each(hosts, func(h *host) error {
		seeds := h.config.seeds()
		unseen := slices.DeleteFunc(slices.Clone(seeds), func(a netip.Addr) bool { return slices.Contains(seen, a) })
		exists := first.clusterID != "" || first.config.founds()
		if h.clusterID != "" || len(unseen) == 0 || exists && len(unseen) < len(seeds) {
			return nil
		}
		return fmt.Errorf("an earlier run has set it up to join %v; name those hosts, too. If they are gone, remove %s here",
			unseen, configFile)
	})
}

// nameNodes finds the names and addresses of existing nodes, and gives new ones unique names.
func nameNodes(hosts []*host, members []api.Member) {
	taken := map[string]bool{}
	for _, m := range members {
		taken[m.Name] = taken[m.Name] || live(m)
	}
	for _, h := range hosts {
		if m, ok := h.in(members); ok {
			h.name, h.addr = m.Name, ipOf(m.GossipAddr)
		} else if !h.empty() {
			h.name = cmp.Or(h.config.get("name"), h.hostname)
			h.addr, _ = netip.ParseAddr(cmp.Or(h.config.get("advertise"), h.config.get("bind"))) // an invalid one is in no network
		}
		taken[h.name] = true
	}
	for _, h := range filter(hosts, (*host).empty) {
		base, _, _ := strings.Cut(h.hostname, ".")
		if base == "" || base == "localhost" || !fact.ValidName(base+"-100") {
			base = "node"
		}
		h.name = base
		for n := 2; taken[h.name]; n++ {
			h.name = base + "-" + strconv.Itoa(n)
		}
		taken[h.name] = true
	}
}

var (
	// inherited are the settings that a new node takes from an existing one.
	inherited = []string{
		"ingress-acme", "ingress-acme-ca", "ingress-acme-allow", "ingress-acme-ask", "ingress-port", "ingress-redirect-port",
		formerPort, "ingress-trusted-proxy", "ingress-trust-forwarded-host", "ingress-log", "voters", "min-voters", "gossip-profile",
		"timing-multiplier", "node-loss-grace", "drain-timeout", "keep-logs", "log-level", "log-format",
	}
	// withSecrets are the other settings that all nodes should share. They come with files or keys.
	withSecrets = []string{"ingress-acme-eab", "etcd-endpoints", "event-webhook"}
)

// ingressBind returns the setting with which new nodes expose apps no further than the first one
// does. "" stands for each node's own address.
func ingressBind(first *host) string {
	text := cmp.Or(first.config.get("ingress-bind"), first.config.get("bind"))
	switch addr, err := netip.ParseAddr(text); {
	case first.empty() && first.config.get("ingress-bind") == "":
		return "0.0.0.0"
	case addr.IsUnspecified() || addr.IsLoopback():
		return text
	case err == nil && addr == first.addr:
		return ""
	}
	return "127.0.0.1" // only the user knows the matching address of another host
}

// allowMissingSettings asks before new nodes start without settings that all nodes should share.
func (s *setup) allowMissingSettings(ctx context.Context) error {
	missing := slices.DeleteFunc(slices.Clone(withSecrets), func(key string) bool { return s.first.config.values[key] == nil })
	if len(missing) == 0 || s.first.empty() && len(s.hosts) == 1 {
		return nil
	}
	return s.allow(ctx, fmt.Sprintf("start new nodes without the settings %s of %s, until you add these to their %s",
		strings.Join(missing, ", "), s.first.target, configFile))
}

// chooseSettings combines the flags with the settings of the existing cluster.
func (s *setup) chooseSettings() error {
	grows := find(s.hosts, (*host).empty) != nil
	if grows && s.first.config.get("ingress-tls") != "" {
		return fmt.Errorf("%s has ingress-tls, and new nodes would serve plain HTTP without its files; "+
			"add the hosts by hand, as in docs/reference/install.md", s.first.target)
	}
	s.shared = settings{}
	bind := ingressBind(s.first)
	if bind != "" {
		s.shared["ingress-bind"] = bind
	}
	if s.exposed = net.ParseIP(bind).IsUnspecified(); grows && !s.exposed {
		s.c.IO.Remark("new nodes serve apps only at %s, since %s doesn't set ingress-bind to 0.0.0.0; change that in their %s",
			cmp.Or(bind, "their address in the cluster"), s.first.target, configFile)
	}
	for key, value := range s.first.config.values {
		if slices.Contains(inherited, key) {
			s.shared[key] = value
		}
	}
	maps.Copy(s.shared, s.https)
	if find(s.hosts, s.lacksHTTPS) != nil {
		if missing := unnamed(s.hosts, s.members); missing != "" {
			return fmt.Errorf("--acme changes all nodes; also name the hosts of %s", missing)
		}
	}
	return each(s.hosts, func(h *host) error {
		for key, value := range s.https {
			if has := h.config.get(key); !h.empty() && has != value && (has != "" || !h.config.ours() || !s.lacksHTTPS(h)) {
				return fmt.Errorf("its node has %s: %q; leave out the flag, or edit %s and restart the node", key, has, configFile)
			}
		}
		return nil
	})
}

// unnamed lists the live nodes and the voters that are on none of the hosts.
func unnamed(hosts []*host, members []api.Member) string {
	var names []string
	for _, m := range members {
		if (live(m) || m.Role != "agent") && find(hosts, func(h *host) bool { return h.nodeID == m.NodeID }) == nil {
			names = append(names, fmt.Sprintf("%s (%s, %s)", m.Name, ipOf(m.GossipAddr), m.State))
		}
	}
	return strings.Join(names, ", ")
}

// visitorPorts returns the ports at which the nodes receive requests for apps.
func (s *setup) visitorPorts() (ports []probe.Port) {
	numbers := settings{"ingress-port": agent.DefaultIngressPort}
	if s.shared["ingress-acme"] != nil {
		numbers = settings{"ingress-redirect-port": 80, "ingress-port": 443}
	}
	for _, key := range []string{"ingress-redirect-port", "ingress-port"} {
		if n, _ := cmp.Or(s.shared[key], numbers[key]).(int); n != 0 {
			ports = append(ports, tcp(uint16(n)))
		}
	}
	return ports
}

// checkEmpty checks that hosts can run a node of the cluster, and stages the binary there.
func (s *setup) checkEmpty(ctx context.Context, empty []*host) error {
	if s.first.addr.IsLoopback() {
		return fmt.Errorf("%s: its node listens on loopback only; set `bind` in %s, and restart it", s.first.target, configFile)
	}
	if err := errors.Join(each(empty, checkHost), s.checkClocks(ctx), chooseBinaries(empty, s.c.StringSlice("binary"))); err != nil {
		return err
	}
	return each(empty, func(h *host) error {
		if err := s.stage(ctx, h); err != nil {
			return err
		}
		b, err := h.buildOf(ctx, stagedBinary)
		if err != nil {
			return err
		}
		if b.format < formatOfOldest {
			return fmt.Errorf("version %s is older than this command; use a later --binary", b.version)
		}
		for _, m := range s.members {
			if live(m) && m.Version != b.version {
				return fmt.Errorf("it would get version %s, but node %s runs %s; run `wasmatrix cluster upgrade` first, "+
					"or name that version's --binary", b.version, m.Name, m.Version)
			}
		}
		return nil
	})
}

func checkHost(h *host) error {
	switch {
	case h.memory < minMemory:
		return fmt.Errorf("it has %s of memory; use a host with at least 1 GB", output.Size(h.memory))
	case h.systemd != 0 && h.systemd < minSystemd:
		return fmt.Errorf("it has systemd %d; use a system with %d or later, such as Debian 12 or Ubuntu 22.04", h.systemd, minSystemd)
	case h.disk < minDisk:
		return fmt.Errorf("the disk of %s has %s free; a node needs at least %s", h.dataDir, output.Size(h.disk), output.Size(minDisk))
	}
	return nil
}

// checkClocks compares the hosts' clocks. A slow answer only makes the check more lenient.
func (s *setup) checkClocks(ctx context.Context) error {
	var mu sync.Mutex
	least, most := map[*host]time.Duration{}, map[*host]time.Duration{} // how far each is ahead of this machine
	err := each(s.hosts, func(h *host) error {
		asked := time.Now()
		out, err := h.shell.Output(ctx, "date +%s")
		seconds, wrong := strconv.ParseInt(out, 10, 64)
		mu.Lock()
		defer mu.Unlock()
		least[h], most[h] = time.Until(time.Unix(seconds, 0)), time.Unix(seconds+1, 0).Sub(asked)
		return cmp.Or(err, wrong)
	})
	return cmp.Or(err, checkSkew(s.hosts, least, most))
}

// checkSkew returns an error if two clocks surely differ too much, given the bounds of each.
func checkSkew(hosts []*host, least, most map[*host]time.Duration) error {
	ahead := slices.MaxFunc(hosts, func(a, b *host) int { return cmp.Compare(least[a], least[b]) })
	behind := slices.MinFunc(hosts, func(a, b *host) int { return cmp.Compare(most[a], most[b]) })
	if skew := least[ahead] - most[behind]; skew > maxSkew {
		return fmt.Errorf("the clock of %s is %s ahead of that of %s; run `sudo timedatectl set-ntp true` on both",
			ahead.target, skew.Round(time.Second), behind.target)
	}
	return nil
}

// checkSettings lets the binary that will read the shared settings check them.
func (s *setup) checkSettings(ctx context.Context) error {
	c, err := config{text: heading}.with(s.shared)
	if err != nil {
		return err
	}
	h, path := s.first, s.first.program()
	if empty := find(s.hosts, (*host).empty); empty != nil {
		h, path = empty, stagedBinary
	}
	_, err = h.shell.Output(ctx, h.open(path)+`dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
		printf %s "$2" >wasmatrix.yaml
		"$1" agent --check-config --config wasmatrix.yaml --name node --data-dir "$dir/data" >&2 2>/dev/null`, path, c.text)
	if err != nil {
		return fmt.Errorf("the nodes would not start: %w", err)
	}
	return nil
}
