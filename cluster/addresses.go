package cluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
)

// OwnAddr returns the address at which other nodes reach a node that listens on all addresses.
//
// That is the address of the default route. But the cluster may use another network than that, so a
// node that knows others takes the address from which it reaches them: those in join (HOST:PORT)
// that are IP addresses, and those that it remembers in its data directory.
func OwnAddr(dataDir string, join []string) (netip.Addr, error) {
	peers, err := openPeerFile(filepath.Join(dataDir, "peers.json"))
	if err != nil {
		return netip.Addr{}, err
	}
	known := slices.Clone(join)
	for _, addr := range peers.addresses() {
		known = append(known, addr)
	}
	slices.Sort(known[len(join):]) // so that each start has the same result
	for _, addr := range known {
		if at, err := netip.ParseAddrPort(addr); err == nil {
			if own := addrTowards(at.Addr()); own.IsValid() && own != at.Addr().Unmap() {
				return own, nil
			}
		}
	}
	// These addresses are reserved for documentation, so only the default route leads to them.
	for _, anywhere := range []string{"192.0.2.1", "2001:db8::1"} {
		if own := addrTowards(netip.MustParseAddr(anywhere)); own.IsValid() {
			return own, nil
		}
	}
	public, private, err := hostAddrs()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list the addresses of this host: %w", err)
	}
	switch all := slices.Concat(private, public); len(all) {
	case 0:
		return netip.Addr{}, errors.New("this host has no address that other hosts can reach")
	case 1:
		return all[0], nil
	default:
		return netip.Addr{}, fmt.Errorf("this host has no default route, and several addresses (%v)", all)
	}
}

// addrTowards returns the address that this host uses to reach another one, or none if there is no
// route. It sends nothing: connecting a UDP socket only asks the kernel for the route.
func addrTowards(other netip.Addr) (own netip.Addr) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(other, 9)))
	if err != nil {
		return own
	}
	defer func() { _ = conn.Close() }()
	if local, ok := conn.LocalAddr().(*net.UDPAddr); ok {
		if own = local.AddrPort().Addr().Unmap(); own.IsGlobalUnicast() {
			return own
		}
	}
	return netip.Addr{}
}

// hostAddrs returns the addresses of this host, without those for loopback and single links.
func hostAddrs() (public, private []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		prefix, err := netip.ParsePrefix(a.String())
		switch addr := prefix.Addr().Unmap(); {
		case err != nil, !addr.IsGlobalUnicast():
		case addr.IsPrivate():
			private = append(private, addr)
		default:
			public = append(public, addr)
		}
	}
	return public, private, err
}
