package preview2

import (
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

var streamFunctions = world.Functions{
	"wasi:io/error#[method]error.to-debug-string": func(c world.Call) {
		c.Result().SetText(c.Arg(0).Object().(*streamError).err.Error())
	},
	"wasi:io/streams#[method]input-stream.read":          read(false),
	"wasi:io/streams#[method]input-stream.blocking-read": read(true),
	"wasi:io/streams#[method]input-stream.skip":          skip(false),
	"wasi:io/streams#[method]input-stream.blocking-skip": skip(true),
	"wasi:io/streams#[method]input-stream.subscribe":     subscribe,

	"wasi:io/streams#[method]output-stream.check-write": func(c world.Call) {
		n, err := c.Arg(0).Object().(*world.Output).Room()
		if err != nil {
			streamFailed(c, err)
			return
		}
		c.Result().SetCase(abi.OK).SetUint(uint64(n))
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
func streamFailed(c world.Call, err error) {
	to := c.Result().SetCase(abi.Failed)
	if errors.Is(err, io.EOF) || errors.Is(err, world.ErrClosed) || errors.Is(err, sockets.ErrShutDown) {
		to.SetCase(1) // closed
		return
	}
	to.SetCase(0).SetObject(&streamError{err})
}

// next reads from an input stream, whose arguments are the stream and a length. If blocking is set,
// it waits for the first byte.
func next(c world.Call, blocking bool) (b []byte, read bool) {
	from, b := c.Arg(0).Object().(*world.Input), c.Buffer(c.Arg(1).Uint())
	for {
		n, err := from.Read(b)
		if n == 0 && err != nil {
			streamFailed(c, err)
			return nil, false
		}
		if n > 0 || !blocking || len(b) == 0 {
			return b[:n], true
		}
		wait(c, []*pollable{{ready: from.Ready}})
	}
}

func read(blocking bool) func(world.Call) {
	return func(c world.Call) {
		if b, read := next(c, blocking); read {
			c.Result().SetCase(abi.OK).SetBytes(b)
		}
	}
}

func skip(blocking bool) func(world.Call) {
	return func(c world.Call) {
		if b, read := next(c, blocking); read {
			c.Result().SetCase(abi.OK).SetUint(uint64(len(b)))
		}
	}
}

// stream is an input or output.
type stream interface{ Ready() bool }

func subscribe(c world.Call) {
	s := c.Arg(0).Object().(stream)
	p := &pollable{ready: s.Ready}
	if input, ok := s.(*world.Input); ok {
		p.silent = input.Silence()
	}
	c.Result().SetObject(p)
}

func wrote(c world.Call, err error) {
	if err != nil {
		streamFailed(c, err)
		return
	}
	c.Result().SetCase(abi.OK)
}

func write(c world.Call) {
	to := c.Arg(0).Object().(*world.Output)
	wrote(c, writeAll(c, to, c.Arg(1).Bytes()))
}

// writeAll writes in pieces, as one call may pass many megabytes. If there is no room, it waits.
func writeAll(c world.Call, o *world.Output, b []byte) error {
	for len(b) > 0 {
		c.Yield(c.Context)
		part := b[:min(len(b), world.Piece)]
		n, err := o.WritePart(part)
		if err != nil {
			return err
		}
		if b = b[n:]; n == 0 {
			wait(c, []*pollable{{ready: o.Ready}})
		}
	}
	return nil
}

// flush only reports errors: the host buffers nothing that others wait for.
func flush(c world.Call) {
	_, err := c.Arg(0).Object().(*world.Output).Room()
	wrote(c, err)
}

var zeroes [world.Piece]byte

func writeZeroes(c world.Call) {
	to, n := c.Arg(0).Object().(*world.Output), c.Arg(1).Uint()
	if n > world.MaxWrite {
		abi.Fail("cannot write %d zeroes: at most %d bytes are possible", n, world.MaxWrite)
	}
	var err error
	for ; n > 0 && err == nil; n -= min(n, world.Piece) {
		err = writeAll(c, to, zeroes[:min(n, world.Piece)])
	}
	wrote(c, err)
}

// splice passes bytes from an input to an output. If blocking is set, it waits until both are
// ready.
func splice(blocking bool) func(world.Call) {
	return func(c world.Call) {
		to, from, most := c.Arg(0).Object().(*world.Output), c.Arg(1).Object().(*world.Input), c.Arg(2).Uint()
		if blocking {
			wait(c, []*pollable{{ready: to.Ready}})
			wait(c, []*pollable{{ready: from.Ready}})
		}
		n, err := to.Room()
		if err == nil {
			b := c.Buffer(min(most, uint64(n)))
			if n, err = from.Read(b); n > 0 {
				err = writeAll(c, to, b[:n])
			}
		}
		if err != nil {
			streamFailed(c, err)
			return
		}
		c.Result().SetCase(abi.OK).SetUint(uint64(n))
	}
}
