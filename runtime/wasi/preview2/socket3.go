package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// socketFunctions3 are the functions for sockets that differ from WASI 0.2.
var socketFunctions3 = Functions{
	tcpMethod3 + "connect": func(c Call) {
		s := socketOf3(c)
		err := s.StartConnect(c, c.Arg(1))
		if err == nil {
			c.Wait(Until(s.Ready))
			err = s.FinishConnect()
		}
		SetEnd(c.Result(), err, SetSocketError)
	},
	tcpMethod3 + "receive": func(c Call) { provide(c, socketOf3(c).Input(), SetSocketError) },
	tcpMethod3 + "send":    sendToSocket,
	"wasi:sockets/ip-name-lookup@0.3#resolve-addresses": func(c Call) {
		l, allowed := c.LookUp(c.Arg(0))
		if !allowed {
			return
		}
		if c.Wait(Until(l.Done)); l.Err != nil {
			c.LookupFailed(l.Err)
			return
		}
		list := c.Result().SetCase(abi.OK).SetLen(len(l.Addrs))
		for n, addr := range l.Addrs {
			SetIPAddress(list.At(n), addr)
		}
	},
}

func socketOf3(c Call) *Socket { return c.Arg(0).Object().(*Socket) }

// sendToSocket sends a stream, and then closes the connection for writing.
func sendToSocket(c Call) {
	s := socketOf3(c)
	to := s.Output()
	if to.Err != nil {
		accept(c, 1, to, SetSocketError)
		return
	}
	data, end := c.Arg(1).Channel(), c.Result().SetChannel()
	c.Go(func(h *abi.Call) {
		defer to.Drop(c.Context)
		err := copyFrom(c.Guest, h, data, to)
		data.Close()
		if err == nil {
			h.Wait(Until(func() bool {
				var room int
				room, err = s.Room()
				return room == sockets.BufferSize || err != nil
			}))
		}
		s.CloseWrite()
		end.Send(err, func(to abi.Slot) { SetEnd(to, err, SetSocketError) })
	})
}
