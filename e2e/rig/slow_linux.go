package rig

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Slow degrades the link of a node's host in both directions, until restore is called. The weather
// adds to any that the link already has.
//
// It works without netem, which many kernels lack: the router sends the node's packets through a
// TUN device, and this process delays them. Other packets don't take this detour.
func (n *Network) Slow(node *Node, w Weather) (restore func()) {
	n.t.Helper()
	return n.slow(node.IP, w)
}

// Vary is like [Network.Slow], for some packets and with weather that changes. The link is good
// until set is called.
func (n *Network) Vary(node *Node, only Packets) (set func(Weather)) {
	n.t.Helper()
	n.slow(node.IP, Weather{}) // it keeps the packets on the detour, so a change needs no new routes
	addr := netip.MustParseAddr(node.IP)
	var current *link
	return func(w Weather) {
		n.t.Helper()
		next := newLink(w)
		next.only = only
		n.detour.add(addr, next)
		n.detour.remove(addr, current)
		current = next
		n.must(n.detour.setOffload())
	}
}

// Client adds a user's computer with a link of its own, such as a slow uplink. It is not among the
// [Network.Hosts]. Use it with [Host.Dial] and [Node.CLIFrom].
func (n *Network) Client(w Weather) Host {
	n.t.Helper()
	host, err := n.addHost()
	n.must(err)
	n.slow(host.IP, w)
	return host
}

// SetRoundTrip sets the time of a round trip between any two hosts.
func (n *Network) SetRoundTrip(d time.Duration) {
	n.t.Helper()
	earlier := n.nearer
	n.nearer = nil
	for _, host := range n.hosts {
		n.nearer = append(n.nearer, n.slow(host.IP, Weather{Delay: max(0, d-n.overhead) / 4})) // two links, there and back
	}
	for _, restore := range earlier {
		restore()
	}
}

// RoundTrip measures round trips between two hosts whose links lose nothing. It returns the lower
// quartile, which other load on the machine hardly affects.
func (n *Network) RoundTrip(a, b Host) time.Duration {
	n.t.Helper()
	here, there := n.listenUDP(a), n.listenUDP(b)
	defer here.Close()
	defer there.Close()
	pass := func(from, to *net.UDPConn) {
		packet := []byte{0}
		_, err := from.WriteTo(packet, to.LocalAddr())
		n.must(errors.Join(err, to.SetReadDeadline(time.Now().Add(time.Minute))))
		_, err = to.Read(packet)
		n.must(err)
	}
	took := make([]time.Duration, 40)
	for i := range took {
		began := time.Now()
		pass(here, there)
		pass(there, here)
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/4]
}

func (n *Network) listenUDP(host Host) (conn *net.UDPConn) {
	n.t.Helper()
	n.must(inNamespace(host.namespace(), func() (err error) {
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(host.IP)})
		return err
	}))
	return conn
}

func (n *Network) slow(ip string, w Weather) (restore func()) {
	n.t.Helper()
	n.must(n.openDetour())
	rules := []string{detourRule + "from " + ip + detourRoute, detourRule + "to " + ip + detourRoute}
	addr, l := netip.MustParseAddr(ip), newLink(w)
	if first := n.detour.add(addr, l); first {
		n.rules("rule add ", rules)
	}
	n.must(n.detour.setOffload())
	return func() {
		n.t.Helper()
		if last := n.detour.remove(addr, l); last {
			n.rules("rule del ", rules)
		}
		n.must(n.detour.setOffload())
	}
}

// Routing rules of the router, in the order of their priority: drop packets that are cut, route
// packets from the detour to their destination, and send packets of slow nodes through the detour.
const (
	cutRule     = "pref 1000 "
	backRule    = "pref 2000 iif detour lookup main"
	detourRule  = "pref 3000 "
	detourRoute = " lookup 87"
)

// offloadHeader is the size of the kernel's struct virtio_net_hdr, which precedes each packet.
const offloadHeader = 10

// detour delays packets of the router.
type detour struct {
	relay

	buffer [offloadHeader + 1<<16]byte

	mu    sync.Mutex // guards links
	links map[netip.Addr][]*link
}

// openDetour creates the TUN device and its routes, and starts to forward packets. Further calls do
// nothing.
func (n *Network) openDetour() error {
	n.t.Helper()
	if n.detour != nil {
		return nil
	}
	d := &detour{links: map[netip.Addr][]*link{}}
	d.take = d.read
	err := inNamespace(n.router, func() (err error) {
		d.fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		request, err := unix.NewIfreq("detour")
		if err == nil {
			request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
			err = unix.IoctlIfreq(d.fd, unix.TUNSETIFF, request)
		}
		if err != nil {
			return errors.Join(err, unix.Close(d.fd))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("create a TUN device: %w", err)
	}
	d.start(n.t, "delay packets")
	// Disable the reverse path filter, which would drop packets from the device.
	n.must(ip("", "netns", "exec", n.router, "sh",
		"-c", "for f in all detour; do echo 0 >/proc/sys/net/ipv4/conf/$f/rp_filter; done"))
	// With a short queue, the device would drop packets whenever this process waits for a core.
	n.must(ip("link set detour up txqueuelen 20000\nroute add default dev detour table 87\nrule add "+backRule,
		"-n", n.router, "-batch", "-"))
	n.detour = d
	return nil
}

func (d *detour) add(addr netip.Addr, l *link) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.links[addr] = append(d.links[addr], l)
	return len(d.links[addr]) == 1
}

func (d *detour) remove(addr netip.Addr, l *link) (last bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.links[addr] = slices.DeleteFunc(d.links[addr], func(other *link) bool { return other == l })
	return len(d.links[addr]) == 0
}

// setOffload lets TCP pass 64 KiB as one packet while the links only delay. Packets of the real
// size take so much CPU that an upload would hold up the packets of all hosts.
func (d *detour) setOffload() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	offload := unix.TUN_F_CSUM | unix.TUN_F_TSO4
	for _, links := range d.links {
		if slices.ContainsFunc(links, func(l *link) bool { return l.Weather != Weather{Delay: l.Delay} }) {
			offload = 0
		}
	}
	return unix.IoctlSetInt(d.fd, unix.TUNSETOFFLOAD, offload)
}

// read takes packets from the device, but not so many that others miss their time.
func (d *detour) read() error {
	for range 64 {
		size, err := unix.Read(d.fd, d.buffer[:])
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		if err != nil {
			return err
		}
		if size >= offloadHeader+20 && d.buffer[offloadHeader]>>4 == 4 { // ignore the device's own IPv6 packets
			packet := slices.Clone(d.buffer[:size])
			d.send(packet, d.path(packet[offloadHeader:]), time.Now())
		}
	}
	return nil
}

// hop is a link on the path of a packet.
type hop struct {
	link *link
	way  direction
}

// path returns the links of a packet's sender, and then those of its receiver.
func (d *detour) path(packet []byte) (path []hop) {
	d.mu.Lock()
	defer d.mu.Unlock()
	from, to := netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:]))
	for _, l := range d.links[from] {
		if l.affects(outbound, to) {
			path = append(path, hop{l, outbound})
		}
	}
	for _, l := range d.links[to] {
		if l.affects(inbound, from) {
			path = append(path, hop{l, inbound})
		}
	}
	return path
}

// send delays, drops or duplicates a packet that enters a path at some time.
func (d *detour) send(packet []byte, path []hop, at time.Time) {
	if len(path) == 0 {
		d.hold(at, func() error {
			_, err := unix.Write(d.fd, packet)
			return err
		})
		return
	}
	cross := func() {
		for _, later := range path[0].link.carry(path[0].way, len(packet)-offloadHeader, at) {
			d.send(packet, path[1:], later)
		}
	}
	if path[0].link.Rate == 0 {
		cross()
		return
	}
	// A packet from far away must not take its place in the queue before it arrives.
	d.hold(at, func() error { cross(); return nil })
}
