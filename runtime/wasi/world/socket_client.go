package world

import (
	"errors"
	"hash/fnv"
	"io"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// errBroken is the error for a write that the other end won't read.
var errBroken = &sockets.Error{Kind: sockets.Broken, Err: ErrClosed}

// client is the transport for a connection of the ingress. Its output passes the gate in package
// live.
type client struct {
	// silent is set while there is nothing to read. So a poll takes no lock for an idle client.
	silent  bool
	deaf    bool
	process *Process
	conn    queued
	local   netip.AddrPort
}

func (p *Process) newClient(conn queued, listener netip.AddrPort) *client {
	c := &client{process: p, conn: conn, local: listener}
	if at := listener.Addr(); at.IsUnspecified() {
		c.local = netip.AddrPortFrom(loopbacks[familyOf(at)], listener.Port())
	}
	p.clients[conn.number] = c
	return c
}

func (c *client) Readable() bool {
	c.process.takeEvents()
	if !c.silent {
		c.silent = !c.deaf && !c.conn.Readable()
	}
	return !c.silent
}

func (c *client) Read(b []byte) (int, error) {
	if c.deaf {
		return 0, io.EOF
	}
	c.process.Serving()
	c.process.hasRead = true
	n, err := c.conn.Receive(b)
	c.silent = errors.Is(err, live.ErrPending)
	if n == 0 && !c.silent && len(b) > 0 {
		return 0, io.EOF
	}
	return n, nil
}

func (c *client) Room() (int, error) {
	c.process.takeEvents()
	n, err := c.conn.Room()
	if err != nil {
		return 0, errBroken
	}
	return n, nil
}

func (c *client) Write(b []byte) (int, error) {
	c.process.Serving()
	n, err := c.conn.Send(b)
	if errors.Is(err, live.ErrClosed) {
		return 0, errBroken
	}
	return n, nil
}

// Addrs returns addresses of the socket's family, because C libraries abort on any other.
func (c *client) Addrs() (local, remote netip.AddrPort) {
	peer, err := netip.ParseAddrPort(c.conn.Peer)
	at := peer.Addr().Unmap().WithZone("")
	switch is4 := c.local.Addr().Is4(); {
	case err != nil:
		at = anyAddresses[familyOf(c.local.Addr())]
	case is4 && !at.Is4():
		at = pseudoIPv4(at)
	case !is4:
		at = netip.AddrFrom16(at.As16())
	}
	return c.local, netip.AddrPortFrom(at, peer.Port())
}

// pseudoIPv4 returns a reserved address in 240.0.0.0/4 that stands for one of IPv6. With a fixed
// one, all such clients would share a rate limit, or pass for the host itself.
func pseudoIPv4(at netip.Addr) netip.Addr {
	hash := fnv.New32a()
	hash.Write(at.AsSlice())
	b := [4]byte(hash.Sum(nil))
	b[0] |= 0xf0
	return netip.AddrFrom4(b)
}

func (*client) Connected() (bool, error) { return true, nil }

func (*client) Sent() (bool, error) { return true, nil }

func (c *client) CloseRead() { c.deaf, c.silent = true, false }

func (c *client) CloseWrite() { c.conn.Shut(false) }

func (c *client) Close() {
	p := c.process
	delete(p.clients, c.conn.number)
	c.silent = false // for pollables that remain
	if !p.hasRead {
		p.guest.remark("the program has closed a connection without reading from it. tokio does that if it was built with " +
			"Rust before 1.97: update Rust, or add the shim of docs/guide/rust.md")
	}
	c.conn.Shut(true)
}
