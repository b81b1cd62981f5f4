package preview2

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

var streamFunctions = map[string]func(call){
	"wasi:io/error#[method]error.to-debug-string": func(c call) {
		c.Result().SetText(c.Arg(0).Object().(*streamError).err.Error())
	},
	"wasi:io/streams#[method]input-stream.read":          read(false),
	"wasi:io/streams#[method]input-stream.blocking-read": read(true),
	"wasi:io/streams#[method]input-stream.skip":          skip(false),
	"wasi:io/streams#[method]input-stream.blocking-skip": skip(true),
	"wasi:io/streams#[method]input-stream.subscribe":     subscribe,

	"wasi:io/streams#[method]output-stream.check-write": func(c call) {
		n, err := c.Arg(0).Object().(*output).room()
		if err != nil {
			c.streamFailed(err)
			return
		}
		c.Result().SetCase(ok).SetUint(uint64(n))
	},
	"wasi:io/streams#[method]output-stream.write":                           write,
	"wasi:io/streams#[method]output-stream.blocking-write-and-flush":        write,
	"wasi:io/streams#[method]output-stream.flush":                           flush,
	"wasi:io/streams#[method]output-stream.blocking-flush":                  flush,
	"wasi:io/streams#[method]output-stream.subscribe":                       subscribe,
	"wasi:io/streams#[method]output-stream.write-zeroes":                    writeZeroes,
	"wasi:io/streams#[method]output-stream.blocking-write-zeroes-and-flush": writeZeroes,
	"wasi:io/streams#[method]output-stream.splice":                          splice(false),
	"wasi:io/streams#[method]output-stream.blocking-splice":                 splice(true),
}

// streamError is a resource that explains why an operation failed.
type streamError struct{ err error }

// streamFailed returns an error of a stream to the guest.
func (c call) streamFailed(err error) {
	to := c.Result().SetCase(failed)
	if errors.Is(err, io.EOF) || errors.Is(err, errClosed) || errors.Is(err, sockets.ErrShutDown) {
		to.SetCase(1) // closed
		return
	}
	to.SetCase(0).SetObject(&streamError{err})
}

// next reads from an input stream, whose arguments are the stream and a length. If blocking is set,
// it waits for the first byte.
func next(c call, blocking bool) (b []byte, ok bool) {
	from, b := c.Arg(0).Object().(*input), c.some(c.Arg(1).Uint())
	for {
		n, err := from.read(b)
		if n == 0 && err != nil {
			c.streamFailed(err)
			return nil, false
		}
		if n > 0 || !blocking || len(b) == 0 {
			return b[:n], true
		}
		c.wait(c.ctx, []*pollable{{ready: from.ready}})
	}
}

func read(blocking bool) func(call) {
	return func(c call) {
		if b, read := next(c, blocking); read {
			c.Result().SetCase(ok).SetBytes(b)
		}
	}
}

func skip(blocking bool) func(call) {
	return func(c call) {
		if b, read := next(c, blocking); read {
			c.Result().SetCase(ok).SetUint(uint64(len(b)))
		}
	}
}

// stream is an input or output.
type stream interface{ ready() bool }

func subscribe(c call) { c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(stream).ready}) }

func (c call) wrote(err error) {
	if err != nil {
		c.streamFailed(err)
		return
	}
	c.Result().SetCase(ok)
}

func write(c call) {
	to := c.Arg(0).Object().(*output)
	c.wrote(to.write(c, c.Arg(1).Bytes()))
}

// write writes in pieces, as one call may pass many megabytes. If there is no room, it waits.
func (o *output) write(c call, b []byte) error {
	for len(b) > 0 {
		c.Yield(c.ctx)
		part := b[:min(len(b), piece)]
		n, err := o.writePart(part)
		if err != nil {
			return err
		}
		if b = b[n:]; n == 0 {
			c.wait(c.ctx, []*pollable{{ready: o.ready}})
		}
	}
	return nil
}

// flush only reports errors: the host buffers nothing that others wait for.
func flush(c call) {
	_, err := c.Arg(0).Object().(*output).room()
	c.wrote(err)
}

var zeroes [piece]byte

func writeZeroes(c call) {
	to, n := c.Arg(0).Object().(*output), c.Arg(1).Uint()
	if n > maxWrite {
		abi.Fail("cannot write %d zeroes: at most %d bytes are possible", n, maxWrite)
	}
	var err error
	for ; n > 0 && err == nil; n -= min(n, piece) {
		err = to.write(c, zeroes[:min(n, piece)])
	}
	c.wrote(err)
}

// splice passes bytes from an input to an output. If blocking is set, it waits until both are
// ready.
func splice(blocking bool) func(call) {
	return func(c call) {
		to, from, most := c.Arg(0).Object().(*output), c.Arg(1).Object().(*input), c.Arg(2).Uint()
		if blocking {
			c.wait(c.ctx, []*pollable{{ready: to.ready}})
			c.wait(c.ctx, []*pollable{{ready: from.ready}})
		}
		n, err := to.room()
		if err == nil {
			b := c.some(min(most, uint64(n)))
			if n, err = from.read(b); n > 0 {
				err = to.write(c, b[:n])
			}
		}
		if err != nil {
			c.streamFailed(err)
			return
		}
		c.Result().SetCase(ok).SetUint(uint64(n))
	}
}
