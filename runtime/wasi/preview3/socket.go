package preview3

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

const tcpMethod = "wasi:sockets/types#[method]tcp-socket."

// socketFunctions are the functions for sockets that differ from WASI 0.2.
var socketFunctions = world.Functions{
	tcpMethod + "connect": func(c world.Call) {
		s := socketOf(c)
		err := s.StartConnect(c, c.Arg(1))
		if err == nil {
			c.Wait(world.Until(s.Ready))
			err = s.FinishConnect()
		}
		world.SetEnd(c.Result(), err, world.SetSocketError)
	},
	tcpMethod + "bind": func(c world.Call) {
		s := socketOf(c)
		err := s.StartBind(c, c.Arg(1))
		if err == nil {
			err = s.FinishBind()
		}
		world.SetEnd(c.Result(), err, world.SetSocketError)
	},
	tcpMethod + "listen":  listen,
	tcpMethod + "receive": func(c world.Call) { provide(c, socketOf(c).Input(), world.SetSocketError) },
	tcpMethod + "send":    sendToSocket,
	"wasi:sockets/ip-name-lookup@0.3#resolve-addresses": func(c world.Call) {
		l, allowed := c.LookUp(c.Arg(0))
		if !allowed {
			return
		}
		if c.Wait(world.Until(l.Done)); l.Err != nil {
			c.LookupFailed(l.Err)
			return
		}
		list := c.Result().SetCase(abi.OK).SetLen(len(l.Addrs))
		for n, addr := range l.Addrs {
			world.SetIPAddress(list.At(n), addr)
		}
	},
}

func socketOf(c world.Call) *world.Socket { return c.Arg(0).Object().(*world.Socket) }

// listen returns a stream of the connections that a socket accepts.
func listen(c world.Call) {
	l, err := socketOf(c).Listen(c)
	if err != nil {
		c.Return(err, world.SetSocketError, nil)
		return
	}
	accepted := c.Result().SetCase(abi.OK).SetChannel()
	c.Go(func(h *abi.Call) {
		defer l.Drop(c.Context)
		for {
			accepted.Await(h, world.Until(l.Ready))
			room, open := accepted.Room()
			if !open {
				return
			}
			if s, err := l.Accept(); err == nil { // another listener may get the requests by now
				room.At(0).SetObject(s)
				accepted.Wrote(1)
			}
		}
	})
}

// sendToSocket sends a stream, and then closes the connection for writing.
func sendToSocket(c world.Call) {
	s := socketOf(c)
	to := s.Output()
	if to.Err != nil {
		accept(c, 1, to, world.SetSocketError)
		return
	}
	data, end := c.Arg(1).Channel(), c.Result().SetChannel()
	c.Go(func(h *abi.Call) {
		defer to.Drop(c.Context)
		err := copyFrom(c.Guest, h, data, to)
		data.Close()
		if err == nil {
			h.Wait(world.Until(func() bool {
				var sent bool
				sent, err = s.Sent()
				return sent || err != nil
			}))
		}
		s.CloseWrite()
		end.Send(err, func(to abi.Slot) { world.SetEnd(to, err, world.SetSocketError) })
	})
}
