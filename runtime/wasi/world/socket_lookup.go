package world

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// LookUp begins to resolve a name. If the guest has no grant, it sets the result of the call.
func (c Call) LookUp(name abi.Value) (l *sockets.Lookup, allowed bool) {
	if !c.mayUseTCP() {
		return nil, false
	}
	return c.Sockets.Lookup(c.Context, c.Session, tcpCapability, name.Text(maxURL), c.Notify), true
}

// LookupFailed returns one of the errors that lookups may have.
func (c Call) LookupFailed(err error) {
	e, known := errors.AsType[*sockets.Error](err)
	if !known || e.Kind != sockets.Denied && e.Kind != sockets.Invalid && e.Kind != sockets.Unresolvable {
		err = errResolver
	}
	c.socketFailed(err)
}
