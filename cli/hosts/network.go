package hosts

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/hosts/probe"
)

const gossipPort, rpcPort = 7400, 7401

func tcp(number uint16) probe.Port { return probe.Port{Network: "tcp", Number: number} }

var (
	// peerPorts are the default ports at which nodes call each other.
	peerPorts  = []probe.Port{tcp(gossipPort), {Network: "udp", Number: gossipPort}, tcp(rpcPort), tcp(7404)}
	statusPort = tcp(7402)
	// sharedSpace has the addresses of carriers' NAT, which Tailscale uses, too.
	sharedSpace = netip.MustParsePrefix("100.64.0.0/10")
)

func public(a netip.Addr) bool {
	return a.IsGlobalUnicast() && !a.IsPrivate() && !sharedSpace.Contains(a)
}

// networks are the kinds of addresses that the nodes of a cluster may have, the best first.
var networks = []func(netip.Addr) bool{
	func(a netip.Addr) bool { return a.Is4() && a.IsPrivate() },
	sharedSpace.Contains,
	func(a netip.Addr) bool { return a.Is6() && a.IsPrivate() },
	func(a netip.Addr) bool { return a.Is4() && public(a) },
	func(a netip.Addr) bool { return a.Is6() && public(a) },
}

// prober is a running probe on a host.
type prober struct {
	id       string
	requests *io.PipeWriter
	answers  *io.PipeReader
	tried    []probe.Try
}

// prober returns the path of the newest binary on the host.
func (h *host) prober() string {
	if h.staged {
		return stagedBinary
	}
	return h.program()
}

func startProbe(ctx context.Context, h *host) *prober {
	in, requests := io.Pipe()
	answers, out := io.Pipe()
	path := h.prober()
	go func() {
		err := h.shell.Run(ctx, in, out, h.open(path)+`exec "$1" cluster probe`, path)
		in.CloseWithError(err)
		out.CloseWithError(err)
	}()
	return &prober{id: rand.Text(), requests: requests, answers: answers}
}

func (p *prober) call(request, answer any) error {
	err := json.NewEncoder(p.requests).Encode(request)
	if err == nil {
		err = json.NewDecoder(p.answers).Decode(answer)
	}
	if err != nil {
		return fmt.Errorf("test the network: %w", err)
	}
	return nil
}

// end returns when the probe has freed its ports. Its calls have reported any error.
func (p *prober) end() {
	_ = p.requests.Close()
	_, _ = io.Copy(io.Discard, p.answers)
}

// checkNetwork checks the ports of the hosts and the links between them, and gives each empty host
// its address.
func (s *setup) checkNetwork(ctx context.Context) error {
	probes := map[*host]*prober{}
	for _, h := range s.hosts {
		probes[h] = startProbe(ctx, h)
		defer probes[h].end()
	}
	if err := each(s.hosts, func(h *host) error { return s.checkPorts(ctx, h, probes[h]) }); err != nil {
		return err
	}
	// Hosts behind one gateway differ only by their port for ssh.
	for _, h := range filter(s.hosts, func(h *host) bool {
		return find(s.hosts, func(other *host) bool { return other != h && other.outside == h.outside }) != nil
	}) {
		h.outside = netip.Addr{}
	}
	tries, owners := s.tries(probes)
	if err := each(s.hosts, func(h *host) error { return probes[h].call(tries, &probes[h].tried) }); err != nil {
		return err
	}
	faults := faultsOf(s.hosts, probes, owners)
	s.unreached = slices.ContainsFunc(faults, func(f fault) bool { return f.from.empty() && f.Addr == s.first.addr })
	kinds := networks
	if s.network.IsValid() {
		kinds = []func(netip.Addr) bool{s.network.Contains}
	}
	passedOver, err := chooseAddresses(s.hosts, kinds, faults)
	if err == nil && passedOver != "" && public(s.hosts[0].addr) {
		s.c.IO.Remark("the nodes use public addresses, because %s", passedOver)
	}
	return err
}

// tries returns the ports that all hosts must reach, and the hosts that may get their addresses.
func (s *setup) tries(probes map[*host]*prober) (tries []probe.Try, owners map[probe.Try]*host) {
	for _, m := range s.members {
		if live(m) && !s.first.moves {
			tries = append(tries, triesOf(m.GossipAddr, m.RPCAddr)...)
		}
	}
	owners = map[probe.Try]*host{}
	for _, h := range filter(s.hosts, func(h *host) bool { return h.empty() || h.moves }) {
		for _, addr := range h.candidates() {
			for _, port := range peerPorts {
				t := probe.Try{Addr: addr, Port: port, ID: probes[h].id}
				if h.moves && !slices.Contains(h.addrs, addr) { // behind NAT, the node itself answers
					t.ID = ""
				}
				answers := t.ID != "" || port == tcp(gossipPort) || port == tcp(rpcPort)
				if answers && (!s.network.IsValid() || s.network.Contains(addr)) {
					tries, owners[t] = append(tries, t), h
				}
			}
		}
	}
	return tries, owners
}

// faultsOf returns the tries that have failed.
func faultsOf(hosts []*host, probes map[*host]*prober, owners map[probe.Try]*host) (faults []fault) {
	for _, from := range hosts {
		for _, t := range probes[from].tried {
			if t.Failure != "" {
				faults = append(faults, fault{from, owners[probe.Try{Addr: t.Addr, Port: t.Port, ID: t.ID}], t})
			}
		}
	}
	return faults
}

// checkPorts makes the probe listen on the ports that the host's node will open.
func (s *setup) checkPorts(ctx context.Context, h *host, p *prober) error {
	var ports []probe.Port
	switch {
	case h.empty():
		ports = slices.Concat(peerPorts, []probe.Port{statusPort}, s.visitorPorts())
	case s.lacksHTTPS(h):
		ports = s.visitorPorts()
	}
	listen := probe.Listen{ID: p.id, Ports: ports}
	if h.moves {
		listen.Beside, listen.Shared = h.former, peerPorts
	}
	var found probe.Listening
	if err := p.call(listen, &found); err != nil {
		return err
	}
	var taken []string
	for _, port := range found.Taken {
		user, _ := h.shell.Output(ctx, `ss -Hlnp "--$1" "sport = :$2" | cut -s -d '"' -f 2 | head -n 1`, // ss may be missing
			port.Network, strconv.Itoa(int(port.Number)))
		taken = append(taken, fmt.Sprintf("%s uses port %s", cmp.Or(user, "another program"), port))
	}
	if taken != nil {
		return fmt.Errorf("%s; stop and disable it, or give it another port", strings.Join(taken, ", "))
	}
	h.addrs = found.Addrs
	name, err := h.shell.HostName(ctx)
	if name == "" {
		return err
	}
	resolved, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // ssh may know names that Go doesn't
	for _, addr := range resolved {
		if addr = addr.Unmap(); public(addr) && !h.outside.Is4() {
			h.outside = addr
		}
	}
	return nil
}

// candidates returns the addresses that the host's node could have.
func (h *host) candidates() []netip.Addr {
	if !h.empty() && !h.moves {
		return []netip.Addr{h.addr}
	}
	all := slices.Clone(h.addrs)
	if h.outside.IsValid() && !slices.Contains(all, h.outside) {
		all = append(all, h.outside)
	}
	return slices.DeleteFunc(all, func(a netip.Addr) bool { return a == h.former })
}

// fault is a port that a host can't use.
type fault struct {
	from, to *host // to is nil for a running node
	probe.Try
}

// chooseAddresses gives the hosts addresses of the first kind that connects them all. passedOver
// says what is wrong with a better kind.
func chooseAddresses(hosts []*host, kinds []func(netip.Addr) bool, faults []fault) (passedOver string, err error) {
	at := func(h *host, addr netip.Addr) []fault {
		return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return f.to != h || h != nil && f.Addr != addr })
	}
	var fewest []fault
	var advice []string
	for _, kind := range kinds {
		if find(hosts, func(h *host) bool { return !slices.ContainsFunc(h.candidates(), kind) }) != nil {
			continue
		}
		found := at(nil, netip.Addr{})
		for _, h := range hosts {
			addrs := slices.DeleteFunc(slices.Clone(h.candidates()), func(a netip.Addr) bool { return !kind(a) })
			h.addr = slices.MinFunc(addrs, func(a, b netip.Addr) int { return len(at(h, a)) - len(at(h, b)) })
			found = append(found, at(h, h.addr)...)
		}
		if len(found) == 0 {
			return passedOver, nil
		}
		if fewest == nil || len(found) < len(fewest) {
			fewest, advice, passedOver = found, repairs(hosts, found), describe(found)[0]
		}
	}
	if fewest != nil {
		return "", errors.New(strings.Join(append(describe(fewest), advice...), "\n"))
	}
	var has []string
	for _, h := range hosts {
		has = append(has, fmt.Sprintf("%s has %v", h.target, h.candidates()))
	}
	return "", fmt.Errorf("the hosts share no network: %s. Connect them, or name a range with an address of each in --network",
		strings.Join(has, ", "))
}

// describe returns a line for each link that has faults.
func describe(faults []fault) (lines []string) {
	ports := map[string][]string{}
	for _, f := range faults {
		to := "the node"
		if f.to != nil {
			to = f.to.target
		}
		link := fmt.Sprintf("%s can't reach %s at %s: %s", f.from.target, to, f.Addr, f.Failure)
		if ports[link] == nil {
			lines = append(lines, link)
		}
		ports[link] = append(ports[link], f.Port.String())
	}
	for i, link := range lines {
		lines[i] += " on " + strings.Join(ports[link], ", ")
	}
	return lines
}

// repairs says what the user can do about faults.
func repairs(hosts []*host, faults []fault) []string {
	if !slices.ContainsFunc(faults, func(f fault) bool { return f.Failure != probe.LosesLarge }) {
		return []string{"lower the MTU of these interfaces to that of their network, as in `ip link set eth1 mtu 1400`, and allow ICMP"}
	}
	lines := []string{"open " + listed(peerPorts) + " between all hosts, also in your provider's firewall; " +
		"--network chooses other addresses"}
	for _, h := range hosts {
		if h.firewall != "" && slices.ContainsFunc(faults, func(f fault) bool { return f.Addr == h.addr }) {
			var peers []string
			for _, other := range filter(hosts, func(other *host) bool { return other != h }) {
				peers = append(peers, other.addr.String())
			}
			lines = append(lines, "on "+h.target+", run: "+allow(h.firewall, peerPorts, peers))
		}
	}
	return lines
}

// allow returns the command that opens ports in a firewall: to some peers, or else to everybody.
func allow(firewall string, ports []probe.Port, peers []string) string {
	family := "ipv4"
	if len(peers) > 0 && strings.Contains(peers[0], ":") {
		family = "ipv6"
	}
	var commands []string
	for _, p := range ports {
		switch {
		case firewall == "ufw" && peers == nil:
			commands = append(commands, "sudo ufw allow "+p.String())
		case firewall == "ufw":
			commands = append(commands, fmt.Sprintf("sudo ufw allow from $ip to any port %d proto %s", p.Number, p.Network))
		case peers == nil:
			commands = append(commands, "--add-port="+p.String())
		default:
			commands = append(commands, fmt.Sprintf(`--add-rich-rule="rule family=%s source address=$ip port port=%d protocol=%s accept"`,
				family, p.Number, p.Network))
		}
	}
	line, reload := strings.Join(commands, "; "), ""
	if firewall != "ufw" {
		line, reload = "sudo firewall-cmd --permanent "+strings.Join(commands, " "), "; sudo firewall-cmd --reload"
	}
	if peers != nil {
		line = "for ip in " + strings.Join(peers, " ") + "; do " + line + "; done"
	}
	return line + reload
}

func listed(ports []probe.Port) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", ", ")
}
