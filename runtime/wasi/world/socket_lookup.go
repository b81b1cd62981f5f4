package world

import (
	"errors"
	"net/netip"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// LookUp begins to resolve a name. If the guest has no grant, it sets the result of the call. What
// servers resolve before they listen needs none.
func (c Call) LookUp(name abi.Value) (l *sockets.Lookup, allowed bool) {
	host := name.Text(maxURL)
	if at, err := netip.ParseAddr(host); err == nil && isOwn(at) {
		return sockets.Found(at.Unmap()), true
	}
	if strings.EqualFold(host, "localhost") && (c.Session == nil || !c.Session.MayDial(host)) {
		return sockets.Found(loopbacks[:]...), true
	}
	if !c.mayUseTCP() {
		c.socketFailed(errAccessDenied)
		return nil, false
	}
	end := c.BeginCall()
	l = c.Sockets.Lookup(c.Context, c.Session, tcpCapability, host, end)
	if l.Done() {
		end()
	}
	return l, true
}

// LookupFailed returns one of the errors that lookups may have.
func (c Call) LookupFailed(err error) {
	e, known := errors.AsType[*sockets.Error](err)
	if !known || e.Kind != sockets.Denied && e.Kind != sockets.Invalid && e.Kind != sockets.Unresolvable {
		err = errResolver
	}
	c.socketFailed(err)
}
