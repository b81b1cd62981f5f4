package compression

import (
	"errors"
	"io"
	"iter"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// A decompressor runs one of the library's readers as a coroutine, because they can't be given
// their input in chunks. The coroutine pauses when it has a piece of output, or no more input.
type decompressor struct {
	name   string
	format *format
	// lenient leaves the input behind the end unused, which is otherwise an error.
	lenient bool
	resume  func() (struct{}, bool)
	stop    func()
	pause   func(struct{}) bool

	input  []byte // the guest's memory, only during a step
	last   bool
	output []byte
	// err is io.EOF after the end of the compressed data.
	err error
}

func newDecompressor(name string, f *format, dictionary []byte, lenient bool) *decompressor {
	d := &decompressor{name: name, format: f, lenient: lenient}
	d.resume, d.stop = iter.Pull(func(pause func(struct{}) bool) {
		d.pause = pause
		d.err = d.run(dictionary)
	})
	return d
}

func (d *decompressor) run(dictionary []byte) error {
	r, err := d.format.newReader(d, dictionary)
	if err != nil {
		return err
	}
	buffer := make([]byte, piece)
	for {
		n, err := r.Read(buffer)
		d.output = buffer[:n]
		if err != nil {
			return err
		}
		if !d.pause(struct{}{}) {
			return io.ErrClosedPipe
		}
	}
}

func (d *decompressor) step(input []byte, last bool) (output []byte, used int, idle bool, err error) {
	d.input, d.last, d.output = input, last, nil
	d.resume()
	used = len(input) - len(d.input)
	d.input = nil
	switch {
	case len(d.output) > 0: // an error has to wait for the next step
		return d.output, used, false, nil
	case d.err == nil:
		return []byte{}, used, used == len(input) && !last, nil
	case errors.Is(d.err, io.ErrUnexpectedEOF):
		return nil, 0, false, native.TypeError("the %s data is incomplete", d.name)
	case !errors.Is(d.err, io.EOF):
		return nil, 0, false, native.TypeError("the data is damaged, or its format is not %s: %v", d.name, d.err)
	case used < len(input) && !d.lenient:
		return nil, 0, false, native.TypeError("more bytes follow the end of the %s data", d.name)
	}
	return []byte{}, used, true, nil
}

// await pauses the coroutine until there is input.
func (d *decompressor) await() error {
	for len(d.input) == 0 {
		if d.last || !d.pause(struct{}{}) {
			return io.ErrUnexpectedEOF
		}
	}
	return nil
}

func (d *decompressor) Read(p []byte) (int, error) {
	if err := d.await(); err != nil {
		return 0, err
	}
	n := copy(p, d.input)
	d.input = d.input[n:]
	return n, nil
}

func (d *decompressor) ReadByte() (byte, error) {
	if err := d.await(); err != nil {
		return 0, err
	}
	b := d.input[0]
	d.input = d.input[1:]
	return b, nil
}

// size includes the window, the extra field of a gzip header, and the coroutine's stack.
func (d *decompressor) size() int { return 4*piece + d.format.readerBytes }

func (d *decompressor) close() { d.stop() }
