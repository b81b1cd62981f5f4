package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

const lookupMethod = "wasi:sockets/ip-name-lookup#[method]resolve-address-stream."

var lookupFunctions = map[string]func(call){
	"wasi:sockets/ip-name-lookup#resolve-addresses": func(c call) {
		if c.Arg(0).Object(); c.mayUseTCP() {
			l := c.lookUp(c.Arg(1))
			c.Result().SetCase(ok).SetObject(l)
		}
	},
	lookupMethod + "subscribe": func(c call) { c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(*sockets.Lookup).Done}) },
	lookupMethod + "resolve-next-address": func(c call) {
		switch l := c.Arg(0).Object().(*sockets.Lookup); {
		case !l.Done():
			c.socketFailed(errWouldBlock)
		case l.Err != nil:
			c.lookupFailed(l.Err)
		case len(l.Addrs) == 0:
			c.Result().SetCase(ok).SetCase(none)
		default:
			setIPAddress(c.Result().SetCase(ok).SetCase(some), l.Addrs[0])
			l.Addrs = l.Addrs[1:]
		}
	},
	"wasi:sockets/ip-name-lookup@0.3#resolve-addresses": func(c call) {
		if !c.mayUseTCP() {
			return
		}
		l := c.lookUp(c.Arg(0))
		if c.Wait(remaining(l.Done)); l.Err != nil {
			c.lookupFailed(l.Err)
			return
		}
		list := c.Result().SetCase(ok).SetLen(len(l.Addrs))
		for n, addr := range l.Addrs {
			setIPAddress(list.At(n), addr)
		}
	},
}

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
