package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

func (c call) lookUp(name abi.Value) *sockets.Lookup {
	return c.Sockets.Lookup(c.ctx, c.Session, TCPCapability, name.Text(maxURL), c.notify)
}

// lookupFailed returns one of the errors that lookups may have.
func (c call) lookupFailed(err error) {
	e, known := errors.AsType[*sockets.Error](err)
	if !known || e.Kind != sockets.Denied && e.Kind != sockets.Invalid && e.Kind != sockets.Unresolvable {
		err = errResolver
	}
	c.socketFailed(err)
}
