package hosts

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// setup is a run of `cluster up`.
type setup struct {
	*Fleet

	network netip.Prefix // from --network
	https   settings     // from --acme and --acme-ca

	first   *host        // creates the cluster, or belongs to it already
	members []api.Member // empty unless the first host runs a node
	shared  settings     // what all new nodes get
	exposed bool         // they serve apps at all their addresses

	unreached bool // a new host can't reach the address of the first one
}

// Up makes the hosts of the command line nodes of one cluster, and signs in to it.
func Up(ctx context.Context, f *Fleet) error {
	s := &setup{Fleet: f, https: settings{}}
	s.network, _ = netip.ParsePrefix(f.c.String("network")) // the command has checked it
	for _, flag := range []string{"acme", "acme-ca"} {
		if value := strings.TrimSpace(f.c.String(flag)); value != "" {
			s.https["ingress-"+flag] = value
		}
	}
	if err := s.plan(ctx); err != nil {
		return unchanged(err)
	}
	steps, err := s.announce(s.action)
	if err != nil {
		return err
	}
	s.notePorts()
	if f.c.Bool("plan") {
		s.noteFirewalls()
		return f.c.IO.Result(map[string]any{"hosts": steps}, "all checks have passed; nothing was changed")
	}
	for _, do := range []func(context.Context) error{s.move, s.configure, s.startFirst, s.enableHTTPS, s.join, s.signIn} {
		if err := do(ctx); err != nil {
			return fmt.Errorf("%w\nthe setup is incomplete; after a repair, the same command continues it", err)
		}
	}
	s.noteFirewalls()
	if f.c.IO.JSON {
		return output.JSON(f.c.IO.Out, map[string]any{"hosts": steps, "cluster_id": s.first.clusterID})
	}
	return s.conclude()
}

func (s *setup) action(h *host) string {
	switch {
	case h.clusterID == "" && h == s.first:
		return "create the cluster"
	case h.clusterID == "":
		return "join"
	case h.moves:
		return "restart at this address"
	case s.lacksHTTPS(h):
		return "restart with HTTPS"
	case h.pid == "":
		return "start"
	}
	return "no change"
}

func (s *setup) notePorts() {
	changed := filter(s.hosts, func(h *host) bool { return h.clusterID == "" || s.lacksHTTPS(h) })
	if len(changed) == 0 {
		return
	}
	s.c.IO.Remark("open %s to visitors, and %s between the hosts; you need only SSH", listed(s.visitorPorts()), listed(peerPorts))
}

// noteFirewalls ends each run, since no check shows whether visitors reach the hosts.
func (s *setup) noteFirewalls() {
	for _, h := range s.hosts {
		if h.firewall != "" && s.exposed {
			s.c.IO.Remark("%s has a firewall; unless it admits visitors already, run there: %s",
				h.target, allow(h.firewall, s.visitorPorts(), nil))
		}
	}
}

// configure installs the empty hosts. The first host comes last: once it can create a cluster, all
// others name it, so a later run with only some of the hosts can't create a second one.
func (s *setup) configure(ctx context.Context) error {
	one := func(h *host) error {
		if !h.empty() {
			return nil
		}
		c, err := config{text: heading}.with(s.settingsOf(h))
		if err != nil {
			return err
		}
		s.say(h, "installing")
		return h.configure(ctx, c, "prefix=/usr/local; "+install)
	}
	if err := each(filter(s.hosts, func(h *host) bool { return h != s.first }), one); err != nil {
		return err
	}
	return s.first.failed(one(s.first))
}

func (s *setup) settingsOf(h *host) settings {
	all, labels := settings{}, settings{}
	maps.Copy(all, h.config.values) // what the user has added to the file of an earlier run
	maps.Copy(all, s.shared)
	delete(all, "advertise")
	delete(all, "join")
	all["name"] = h.name
	maps.Copy(all, h.addressSettings())
	if h != s.first {
		all["join"] = s.seedsOf(h)
	}
	if h.outside.Is4() {
		labels["public-ipv4"] = h.outside.String()
	} else if h.outside.Is6() {
		labels["public-ipv6"] = h.outside.String()
	}
	if len(labels) > 0 && all["label"] == nil {
		all["label"] = labels
	}
	return all
}

// seedsOf returns the gossip addresses of the other hosts.
func (s *setup) seedsOf(h *host) (seeds []string) {
	for _, other := range filter(s.hosts, func(other *host) bool { return other != h }) {
		if m, ok := other.in(s.members); ok {
			seeds = append(seeds, m.GossipAddr)
		} else {
			seeds = append(seeds, netip.AddrPortFrom(other.addr, gossipPort).String())
		}
	}
	return seeds
}

// startFirst starts the first host together with all stopped members, which a quorum may need.
func (s *setup) startFirst(ctx context.Context) error {
	return each(filter(s.hosts, func(h *host) bool { return h == s.first || h.clusterID != "" }), func(h *host) error {
		if h.pid != "" {
			return h.await(ctx, s.c.Timeout, "")
		}
		return s.start(ctx, h)
	})
}

func (s *setup) start(ctx context.Context, h *host) error {
	s.say(h, "starting node %s", h.name)
	if _, err := h.shell.Output(ctx, "systemctl enable wasmatrix.service; "+restart); err != nil {
		return err
	}
	if err := h.await(ctx, s.c.Timeout, h.pid); err != nil {
		return err
	}
	s.say(h, "ready")
	return nil
}

// join starts the remaining nodes with the cluster's token.
func (s *setup) join(ctx context.Context) error {
	var join struct{ Token string }
	if err := s.first.query(ctx, &join, "join-token"); err != nil {
		return s.first.failed(err)
	}
	return each(s.hosts, func(h *host) error {
		if h.config.founds() && len(s.hosts) > 1 { // if it loses its data, it must not create another cluster
			c, err := h.config.with(settings{"join": s.seedsOf(h)})
			if err != nil {
				return err
			}
			return h.configure(ctx, c, "")
		}
		if h.clusterID != "" {
			return nil
		}
		_, err := h.shell.Output(ctx, `umask 077; rm -f "$1"; echo "$2" >"$1"`, "/etc/wasmatrix/join-token", join.Token)
		if err == nil {
			err = s.start(ctx, h)
		}
		if err == nil && h.clusterID != s.first.clusterID {
			return twoClusters(s.first, h)
		}
		return err
	})
}

// conclude says what to do next.
func (s *setup) conclude() error {
	nodes := len(slices.DeleteFunc(slices.Clone(s.members), func(m api.Member) bool { return !live(m) }))
	if nodes < 3 {
		s.c.IO.Note("only a cluster of three or more hosts survives the loss of any one; add hosts with `wasmatrix cluster up HOST`")
	}
	var addrs []string
	for _, h := range s.hosts {
		all := append([]netip.Addr{h.outside}, h.addrs...)
		if i := slices.IndexFunc(all, public); i >= 0 {
			addrs = append(addrs, all[i].String())
		}
	}
	where := "the hosts"
	if len(addrs) == nodes && s.exposed {
		where = strings.Join(addrs, ", ")
	}
	serving := fmt.Sprintf("Apps answer on %s of %s. For HTTPS, run this command again with --acme EMAIL.",
		listed(s.visitorPorts()), where)
	if s.shared["ingress-acme"] != nil {
		serving = "Each host name in an app's routes, as in `http: example.com/`, gets HTTPS. Point the name at " + where + ".\n" +
			"Routes without a host name answer over HTTP."
	}
	_, err := fmt.Fprintf(s.c.IO.Out, `
Cluster %s is ready with %s, and you are signed in.
%s

    wasmatrix deploy                             # in the directory of an app
    wasmatrix dns set cloudflare://example.com   # keeps its names pointed at the living hosts
    wasmatrix backup start s3://BUCKET/PREFIX    # backs up all data continuously
    wasmatrix alert add https://ntfy.sh/TOPIC    # tells you about problems
`, output.Clean(s.first.clusterID), output.Count(nodes, "node"), serving)
	return err
}
