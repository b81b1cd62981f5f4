package preview2

import "github.com/wasmatrix/wasmatrix/runtime/sockets"

// network is the only network that guests have.
type network struct{}

var socketFunctions = map[string]func(call){
	"wasi:sockets/instance-network#instance-network":   func(c call) { c.Result().SetObject(&network{}) },
	"wasi:sockets/tcp-create-socket#create-tcp-socket": createSocket,
	tcpMethod + "start-connect": func(c call) {
		s, _ := c.socket(), c.Arg(1).Object()
		setEnd(c.Result(), s.startConnect(c, c.Arg(2)), setSocketError)
	},
	tcpMethod + "finish-connect": func(c call) {
		s := c.socket()
		if err := s.finishConnect(); err != nil {
			c.socketFailed(err)
			return
		}
		streams := c.Result().SetCase(ok)
		streams.Field(0).SetObject(&input{socket: s.use()})
		streams.Field(1).SetObject(&output{socket: s.use()})
	},
	tcpMethod + "subscribe": func(c call) { c.Result().SetObject(&pollable{ready: c.socket().ready}) },
	tcpMethod + "shutdown": func(c call) {
		const receiving, sending = 0, 1 // or both
		s := c.socket()
		if s.state != connected {
			c.socketFailed(errInvalidState)
			return
		}
		how, _ := c.Arg(1).Case()
		if how != sending {
			s.CloseRead()
		}
		if how != receiving {
			s.CloseWrite()
		}
		c.Result().SetCase(ok)
	},
}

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
}
