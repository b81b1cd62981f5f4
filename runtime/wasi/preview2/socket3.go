package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

const tcpMethod3 = "wasi:sockets/types#[method]tcp-socket."

// socketFunctions3 are the functions for sockets that differ from WASI 0.2.
var socketFunctions3 = map[string]func(call){
	"wasi:sockets/types#[static]tcp-socket.create": createSocket,
	tcpMethod3 + "connect": func(c call) {
		s := c.socket()
		err := s.startConnect(c, c.Arg(1))
		if err == nil {
			c.Wait(remaining(s.ready))
			err = s.finishConnect()
		}
		setEnd(c.Result(), err, setSocketError)
	},
	tcpMethod3 + "receive": func(c call) {
		from := &input{err: errInvalidState}
		if s := c.socket(); s.state == connected && !s.receives {
			from, s.receives = &input{socket: s.use()}, true
		}
		c.provide(from, setSocketError)
	},
	tcpMethod3 + "send": sendToSocket,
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

// sendToSocket sends a stream, and then closes the connection for writing.
func sendToSocket(c call) {
	s := c.socket()
	if s.state != connected || s.sends {
		c.accept(1, &output{err: errInvalidState}, setSocketError)
		return
	}
	s.sends = true
	to, data, end := &output{socket: s.use()}, c.Arg(1).Channel(), c.Result().SetChannel()
	c.Call.Guest.Go(c.ctx, func(h *abi.Call) {
		defer to.Drop(c.ctx)
		err := c.copyFrom(h, data, to)
		data.Close()
		if err == nil {
			h.Wait(remaining(func() bool {
				var room int
				room, err = s.Room()
				return room == sockets.BufferSize || err != nil
			}))
		}
		s.CloseWrite()
		end.Send(err, func(to abi.Slot) { setEnd(to, err, setSocketError) })
	})
}
