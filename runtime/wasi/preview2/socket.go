package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

const tcpMethod = "wasi:sockets/tcp#[method]tcp-socket."

// network is the only network that guests have.
type network struct{}

var socketFunctions = Functions{
	"wasi:sockets/instance-network#instance-network": func(c Call) { c.Result().SetObject(&network{}) },
	tcpMethod + "start-connect": func(c Call) {
		s, _ := socketOf(c), c.Arg(1).Object()
		SetEnd(c.Result(), s.StartConnect(c, c.Arg(2)), SetSocketError)
	},
	tcpMethod + "finish-connect": func(c Call) {
		s := socketOf(c)
		c.Return(s.FinishConnect(), SetSocketError, func(streams abi.Slot) {
			streams.Field(0).SetObject(s.Input())
			streams.Field(1).SetObject(s.Output())
		})
	},
	tcpMethod + "subscribe": func(c Call) { c.Result().SetObject(&pollable{ready: socketOf(c).Ready}) },
	tcpMethod + "shutdown": func(c Call) {
		const receiving, sending = 0, 1 // or both
		s := socketOf(c)
		how, _ := c.Arg(1).Case()
		c.Return(s.Shutdown(how != sending, how != receiving), SetSocketError, nil)
	},
}

func socketOf(c Call) *Socket { return c.Arg(0).Object().(*Socket) }

const lookupMethod = "wasi:sockets/ip-name-lookup#[method]resolve-address-stream."

var lookupFunctions = Functions{
	"wasi:sockets/ip-name-lookup#resolve-addresses": func(c Call) {
		c.Arg(0).Object()
		if l, allowed := c.LookUp(c.Arg(1)); allowed {
			c.Result().SetCase(abi.OK).SetObject(l)
		}
	},
	lookupMethod + "subscribe": func(c Call) { c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(*sockets.Lookup).Done}) },
	lookupMethod + "resolve-next-address": func(c Call) {
		switch l := c.Arg(0).Object().(*sockets.Lookup); {
		case !l.Done():
			SetSocketError(c.Result().SetCase(abi.Failed), ErrWouldBlock)
		case l.Err != nil:
			c.LookupFailed(l.Err)
		case len(l.Addrs) == 0:
			c.Result().SetCase(abi.OK).SetCase(abi.None)
		default:
			SetIPAddress(c.Result().SetCase(abi.OK).SetCase(abi.Some), l.Addrs[0])
			l.Addrs = l.Addrs[1:]
		}
	},
}
