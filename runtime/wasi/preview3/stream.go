package preview3

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// copyBytes is how much the host takes at once from a stream. A process may have thousands of idle
// sockets, so each of them waits with fewBytes.
const copyBytes, fewBytes = 16 << 10, 1 << 10

// provide returns a stream with the bytes of an input, and a future that tells why it ended.
func provide(c world.Call, from *world.Input, setError func(abi.Slot, error)) {
	data, end := c.Result().Field(0).SetChannel(), c.Result().Field(1).SetChannel()
	c.Go(func(h *abi.Call) {
		defer from.Drop(c.Context)
		err := copyTo(h, from, data)
		data.Close()
		end.Send(err, func(to abi.Slot) { world.SetEnd(to, err, setError) })
	})
}

// copyTo passes on all bytes of an input, until its end or until nobody reads them.
func copyTo(h *abi.Call, i *world.Input, to *abi.Channel) error {
	ready := world.Until(i.Ready)
	for {
		if i.Err != nil {
			return i.Err
		}
		to.Await(h, ready)
		room, open := to.Room()
		if !open {
			i.CloseRead()
			return nil
		}
		b := room.Bytes()
		n, err := i.Read(b[:min(len(b), world.Piece)])
		if n > 0 {
			to.Wrote(n)
			continue
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// accept writes the bytes of a stream, which is an argument, to an output. It returns a future that
// tells whether that succeeded.
func accept(c world.Call, arg int, to *world.Output, setError func(abi.Slot, error)) {
	data, end := c.Arg(arg).Channel(), c.Result().SetChannel()
	c.Go(func(h *abi.Call) {
		defer to.Drop(c.Context)
		err := copyFrom(c.Guest, h, data, to)
		data.Close()
		end.Send(err, func(to abi.Slot) { world.SetEnd(to, err, setError) })
	})
}

// copyFrom writes all bytes of a stream to an output.
func copyFrom(g *world.Guest, h *abi.Call, from *abi.Channel, to *world.Output) error {
	if to.Err != nil {
		return to.Err
	}
	var b []byte
	resize := func(size int) {
		if change := size - len(b); change != 0 {
			b = make([]byte, size)
			g.HoldBuffer(change)
		}
	}
	defer resize(0)
	for {
		if g.Process != nil && to.IsSocket() && (!from.IsOffered() || g.Process.IsShort()) {
			resize(fewBytes)
		} else {
			resize(copyBytes)
		}
		n := from.Read(b)
		if n == 0 {
			return nil
		}
		for part := b[:n]; len(part) > 0; {
			h.Wait(world.Until(to.Ready))
			written, err := to.WritePart(part)
			if err != nil {
				return err
			}
			part = part[written:]
		}
	}
}
