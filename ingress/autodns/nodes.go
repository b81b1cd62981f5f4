package autodns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The states of nodes.
const (
	serving = "serving" // its addresses are added
	waiting = "waiting" // it has just arrived, so they are neither added nor removed
	missing = "missing" // it has just failed, with the same effect
	drained = "drained"
	down    = "down"
)

const (
	// downAfter is how long gossip must consider a node dead. A stall or a restart takes less.
	downAfter = 7 * time.Second
	// readyAfter is the time in which a node that has started gets the routes and certificates.
	readyAfter = 3 * time.Second
	// forgetAfter is how long a node must be alive until its earlier failures don't count.
	forgetAfter = time.Hour
)

// probation is how long a node must be alive after its first failure, its second and so on.
var probation = retry.Backoff{First: 30 * time.Second, Most: 15 * time.Minute}

// health is the history of a node. Each voter keeps its own, so a new leader knows who flaps.
type health struct {
	alive    bool
	lasted   time.Duration // since alive has changed
	wait     time.Duration // how long it must be alive to serve
	failures int
}

// after returns the history after another look. left reports whether the node has left cleanly.
func (h health) after(passed time.Duration, alive, left bool) health {
	before := h.lasted
	if h.lasted += passed; alive != h.alive {
		if h.alive && h.lasted >= h.wait {
			h.wait = readyAfter
		}
		h.alive, h.lasted = alive, 0
	}
	switch {
	case left:
		h.lasted = downAfter
	case !alive && before < downAfter && h.lasted >= downAfter:
		h.wait, h.failures = probation.Delay(h.failures), h.failures+1
	case alive && h.lasted >= forgetAfter:
		h.failures = 0
	}
	return h
}

func (h health) state(isDrained bool) string {
	switch {
	case !h.alive && (isDrained || h.lasted >= downAfter):
		return down
	case !h.alive:
		return missing
	case isDrained:
		return drained
	case h.lasted < h.wait:
		return waiting
	}
	return serving
}

// carrierNAT holds the addresses of providers' NAT, which Tailscale also uses.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// addressesOf returns where visitors reach a node whose host has some addresses. It returns an
// error for an invalid label, and if it would have to guess.
func addressesOf(n *pb.Node, ofHost []netip.Addr) (all []string, err error) {
	_, hostPort, _ := strings.Cut(n.GetIngressUrl(), "://")
	ingress, _ := netip.ParseAddrPort(hostPort) // an invalid address isn't public
	public := func(a netip.Addr) bool { return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a) }
	// A host's IPv6 addresses may be temporary, or closed by a firewall.
	ofHost = slices.DeleteFunc(slices.Clone(ofHost), func(a netip.Addr) bool { return !a.Is4() || !public(a) })
	excluded := false
	for _, label := range []string{"public-ipv4", "public-ipv6"} {
		value, v4 := n.GetLabels()[label], label == "public-ipv4"
		switch addr, _ := netip.ParseAddr(value); {
		case value == "none":
			excluded = true
		case addr.IsValid() && addr.Is4() == v4 && !addr.IsUnspecified() && !addr.Is4In6() && addr.Zone() == "":
			all = append(all, addr.String())
		case value != "":
			err = fmt.Errorf("its label %s is %.60q: want an address of that kind, or none", label, value)
		case public(ingress.Addr()) && ingress.Addr().Is4() == v4:
			all = append(all, ingress.Addr().String())
		case v4 && len(ofHost) == 1 && slices.Contains(n.GetCapabilities(), AllAddresses):
			all = append(all, ofHost[0].String())
		}
	}
	if len(all) == 0 && err == nil && !excluded {
		err = fmt.Errorf("its ingress is at %s, and its public address is unknown: start it with --label public-ipv4=ADDRESS, "+
			"or with public-ipv4=none to leave it out", hostPort)
	}
	return all, err
}

// targets returns the addresses that names should have, and those that they may keep. known has all
// addresses that nodes have had.
func targets(nodes []*pb.DNSEntry, known []string) (wanted, tolerated []string) {
	by, unsure := map[string][]string{}, false
	for _, n := range nodes {
		by[n.GetState()] = append(by[n.GetState()], n.GetAddresses()...)
		unsure = unsure || n.GetState() == missing && len(n.GetAddresses()) == 0
	}
	for _, state := range []string{serving, waiting, drained} { // a drained node still passes requests on
		if len(wanted) == 0 {
			wanted = by[state]
		} else if !slices.ContainsFunc(wanted, isIPv4) {
			wanted = slices.Concat(wanted, slices.DeleteFunc(slices.Clone(by[state]), func(a string) bool { return !isIPv4(a) }))
		}
	}
	tolerated = slices.Concat(by[waiting], by[missing])
	if unsure { // after a restart, gossip doesn't know the addresses of all hosts yet
		tolerated = append(tolerated, without(known, slices.Concat(by[drained], by[down]))...)
	}
	return sorted(wanted), sorted(tolerated)
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(one string) bool { return slices.Contains(some, one) })
}

func sorted(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
