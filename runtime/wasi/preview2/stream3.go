package preview2

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// copyBytes is how much the host takes at once from a stream of WASI 0.3.
const copyBytes = 16 << 10

// provide returns a stream with the bytes of an input, and a future that tells why it ended.
func (c call) provide(from *input, setError func(abi.Slot, error)) {
	data, end := c.Result().Field(0).SetChannel(), c.Result().Field(1).SetChannel()
	c.Call.Guest.Go(c.ctx, func(h *abi.Call) {
		defer from.Drop(c.ctx)
		err := from.copyTo(h, data)
		data.Close()
		end.Send(err, func(to abi.Slot) { setEnd(to, err, setError) })
	})
}

// copyTo passes on all bytes of an input, until its end or until nobody reads them.
func (i *input) copyTo(h *abi.Call, to *abi.Channel) error {
	ready := remaining(func() bool { return i.ready() || to.Closed() })
	for {
		if i.err != nil {
			return i.err
		}
		h.Wait(ready)
		room, open := to.Room()
		if !open {
			return nil
		}
		b := room.Bytes()
		n, err := i.read(b[:min(len(b), piece)])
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
func (c call) accept(arg int, to *output, setError func(abi.Slot, error)) {
	data, end := c.Arg(arg).Channel(), c.Result().SetChannel()
	c.Call.Guest.Go(c.ctx, func(h *abi.Call) {
		defer to.Drop(c.ctx)
		err := c.copyFrom(h, data, to)
		data.Close()
		end.Send(err, func(to abi.Slot) { setEnd(to, err, setError) })
	})
}

// copyFrom writes all bytes of a stream to an output.
func (g *Guest) copyFrom(h *abi.Call, from *abi.Channel, to *output) error {
	if to.err != nil {
		return to.err
	}
	g.hold(copyBytes)
	defer g.hold(-copyBytes)
	b := make([]byte, copyBytes)
	for {
		n := from.Read(b)
		if n == 0 {
			return nil
		}
		for part := b[:n]; len(part) > 0; {
			h.Wait(remaining(to.ready))
			written, err := to.writePart(part)
			if err != nil {
				return err
			}
			part = part[written:]
		}
	}
}
