package egress

import (
	"net/netip"
	"syscall"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Rule describes which addresses a grant allows for a host.
type Rule struct {
	Host  string
	Reach capability.Reach
	// IsNode reports whether a connection to this address would reach another node.
	IsNode func(to netip.AddrPort) bool
	// The permissions that would allow private addresses, and those of nodes. Errors name them.
	ForPrivate, ForNodes string
	// Caveat ends those errors. It may be empty.
	Caveat string
}

// Control is the function of that name for a [net.Dialer]. It checks the address that the kernel is
// about to connect to, so nothing can change between the check and the connection.
func (r Rule) Control(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return r.Check(to)
}

// Check returns an error if the grant doesn't allow connections to an address.
func (r Rule) Check(to netip.AddrPort) error {
	if err := r.CheckNode(to); err != nil {
		return err
	}
	own, err := ofThisHost(plain(to.Addr()))
	if err != nil {
		return err
	}
	if own && r.Reach < capability.ReachNodes {
		return r.refuse(to, "this host's", r.ForNodes)
	}
	if kind := special(to.Addr()); kind != "" && r.Reach < capability.ReachPrivate {
		return r.refuse(to, kind, r.ForPrivate)
	}
	return nil
}

// CheckNode returns an error if this is the address of a node and the grant doesn't allow that.
func (r Rule) CheckNode(to netip.AddrPort) error {
	if r.Reach < capability.ReachNodes && r.IsNode(netip.AddrPortFrom(plain(to.Addr()), to.Port())) {
		return r.refuse(to, "a node's", r.ForNodes)
	}
	return nil
}

func (r Rule) refuse(to netip.AddrPort, kind, permission string) error {
	return capability.Errorf(capability.PermissionDenied, "%s is at %s, %s address; grant %s to allow it%s",
		r.Host, to.Addr(), kind, permission, r.Caveat).Because(capability.DestinationProhibited)
}
