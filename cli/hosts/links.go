package hosts

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/hosts/probe"
)

// checkLinks returns an error if a host can't open new connections to the node of another one. A
// firewall that was turned on later lets the open ones live, so only a restart would show that.
func (f *Fleet) checkLinks(ctx context.Context, members []api.Member) error {
	running := filter(f.hosts, func(h *host) bool { return h.pid != "" })
	if len(running) < 2 {
		return nil
	}
	var tries []probe.Try
	probes := map[*host]*prober{}
	for _, h := range running {
		tries = append(tries, triesOf(h.listensAt(members)...)...)
		probes[h] = &prober{}
	}
	err := each(running, func(h *host) error {
		if b, err := h.buildOf(ctx, h.prober()); err != nil || b.format < formatOfOldest {
			f.say(h, "its links aren't checked, since its node is too old or has just ended")
			return ctx.Err()
		}
		p := startProbe(ctx, h)
		defer p.end()
		if err := p.call(probe.Listen{ID: p.id}, new(probe.Listening)); err != nil {
			return err
		}
		return p.call(tries, &probes[h].tried)
	})
	if faults := betweenHosts(running, faultsOf(running, probes, nil)); err == nil && len(faults) > 0 {
		return errors.New(strings.Join(append(describe(faults), repairs(running, faults)...), "\n"))
	}
	return err
}

// listensAt returns the addresses at which the host's node takes gossip and calls.
func (h *host) listensAt(members []api.Member) []string {
	if m, ok := h.in(members); ok {
		return []string{m.GossipAddr, m.RPCAddr}
	}
	at := func(key string, usual int) string {
		return net.JoinHostPort(h.addr.String(), cmp.Or(h.config.get(key), strconv.Itoa(usual)))
	}
	return []string{at("gossip-port", gossipPort), at("rpc-port", rpcPort)}
}

// triesOf returns the tries for the TCP ports of a running node.
func triesOf(addrs ...string) (tries []probe.Try) {
	for _, addr := range addrs {
		if at, err := netip.ParseAddrPort(addr); err == nil {
			tries = append(tries, probe.Try{Addr: at.Addr(), Port: tcp(at.Port())})
		}
	}
	return tries
}

// betweenHosts names the host at the other end of each fault. It leaves out the ports that don't
// answer on their own host either, since that node is starting or failing.
func betweenHosts(hosts []*host, faults []fault) (between []fault) {
	for _, f := range faults {
		f.to = find(hosts, func(h *host) bool { return h.addr == f.Addr })
		if !slices.ContainsFunc(faults, func(own fault) bool { return own.from == f.to && own.Try == f.Try }) {
			between = append(between, f)
		}
	}
	return between
}
