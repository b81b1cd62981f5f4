package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

const tcpMethod = "wasi:sockets/tcp#[method]tcp-socket."

// network is the only network that guests have.
type network struct{}

var socketFunctions = world.Functions{
	"wasi:sockets/instance-network#instance-network": func(c world.Call) { c.Result().SetObject(&network{}) },
	tcpMethod + "start-connect": func(c world.Call) {
		s, _ := socketOf(c), c.Arg(1).Object()
		world.SetEnd(c.Result(), s.StartConnect(c, c.Arg(2)), world.SetSocketError)
	},
	tcpMethod + "finish-connect": func(c world.Call) {
		s := socketOf(c)
		c.Return(s.FinishConnect(), world.SetSocketError, func(streams abi.Slot) {
			streams.Field(0).SetObject(s.Input())
			streams.Field(1).SetObject(s.Output())
		})
	},
	tcpMethod + "start-bind": func(c world.Call) {
		s, _ := socketOf(c), c.Arg(1).Object()
		c.Return(s.StartBind(c, c.Arg(2)), world.SetSocketError, nil)
	},
	tcpMethod + "finish-bind":   func(c world.Call) { c.Return(socketOf(c).FinishBind(), world.SetSocketError, nil) },
	tcpMethod + "start-listen":  func(c world.Call) { c.Return(socketOf(c).StartListen(c), world.SetSocketError, nil) },
	tcpMethod + "finish-listen": func(c world.Call) { c.Return(socketOf(c).FinishListen(), world.SetSocketError, nil) },
	tcpMethod + "accept": func(c world.Call) {
		s, err := socketOf(c).Accept()
		c.Return(err, world.SetSocketError, func(all abi.Slot) {
			all.Field(0).SetObject(s)
			all.Field(1).SetObject(s.Input())
			all.Field(2).SetObject(s.Output())
		})
	},
	tcpMethod + "subscribe": func(c world.Call) { c.Result().SetObject(&pollable{ready: socketOf(c).Ready}) },
	tcpMethod + "shutdown": func(c world.Call) {
		const receiving, sending = 0, 1 // or both
		s := socketOf(c)
		how, _ := c.Arg(1).Case()
		c.Return(s.Shutdown(how != sending, how != receiving), world.SetSocketError, nil)
	},
}

func socketOf(c world.Call) *world.Socket { return c.Arg(0).Object().(*world.Socket) }

const lookupMethod = "wasi:sockets/ip-name-lookup#[method]resolve-address-stream."

var lookupFunctions = world.Functions{
	"wasi:sockets/ip-name-lookup#resolve-addresses": func(c world.Call) {
		c.Arg(0).Object()
		if l, allowed := c.LookUp(c.Arg(1)); allowed {
			c.Result().SetCase(abi.OK).SetObject(l)
		}
	},
	lookupMethod + "subscribe": func(c world.Call) {
		c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(*sockets.Lookup).Done})
	},
	lookupMethod + "resolve-next-address": func(c world.Call) {
		switch l := c.Arg(0).Object().(*sockets.Lookup); {
		case !l.Done():
			world.SetSocketError(c.Result().SetCase(abi.Failed), world.ErrWouldBlock)
		case l.Err != nil:
			c.LookupFailed(l.Err)
		case len(l.Addrs) == 0:
			c.Result().SetCase(abi.OK).SetCase(abi.None)
		default:
			world.SetIPAddress(c.Result().SetCase(abi.OK).SetCase(abi.Some), l.Addrs[0])
			l.Addrs = l.Addrs[1:]
		}
	},
}
