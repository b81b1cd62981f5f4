package world

import (
	"net/netip"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// socketOptions are the options of sockets, with the values that connections have. Drivers fail if
// they can't set others, so a socket remembers them. They have no effect.
var socketOptions = [...]struct {
	name  string
	usual uint64
}{
	{"keep-alive-enabled", 1},
	{"keep-alive-idle-time", uint64(15 * time.Second)},
	{"keep-alive-interval", uint64(15 * time.Second)},
	{"keep-alive-count", 9},
	{"hop-limit", 64},
	{"receive-buffer-size", sockets.BufferSize},
	{"send-buffer-size", sockets.BufferSize},
}

// socketProperties returns the functions that read and write the properties of a socket. get is a
// prefix of their names.
func socketProperties(method, get string) Functions {
	all := Functions{
		method + get + "is-listening":      func(c Call) { c.Result().SetBool(c.socket().state == listening) },
		method + get + "address-family":    func(c Call) { c.Result().SetCase(c.socket().family) },
		method + get + "local-address":     socketAddress(func(local, _ netip.AddrPort) netip.AddrPort { return local }),
		method + get + "remote-address":    socketAddress(func(_, remote netip.AddrPort) netip.AddrPort { return remote }),
		method + "set-listen-backlog-size": func(c Call) { c.socket(); c.setOption(new(uint64)) },
	}
	for n, o := range socketOptions {
		all[method+get+o.name] = func(c Call) {
			value := c.socket().options[n]
			c.Result().SetCase(abi.OK).SetUint(value)
		}
		all[method+"set-"+o.name] = func(c Call) { c.setOption(&c.socket().options[n]) }
	}
	return all
}

func socketAddress(choose func(local, remote netip.AddrPort) netip.AddrPort) func(Call) {
	return func(c Call) {
		s := c.socket()
		at := choose(s.local, netip.AddrPort{})
		if s.state == connected {
			at = choose(s.Addrs())
		}
		if !at.IsValid() {
			c.socketFailed(errInvalidState)
			return
		}
		setSocketAddress(c.Result().SetCase(abi.OK), at)
	}
}

func (c Call) setOption(to *uint64) {
	value := c.Arg(1)
	switch {
	case value.Type().Kind == abi.Bool:
		*to = min(value.Uint(), 1)
	case value.Uint() == 0:
		c.socketFailed(errInvalidArgument)
		return
	default:
		*to = value.Uint()
	}
	c.Result().SetCase(abi.OK)
}
