package compression

import (
	"compress/flate"
	"hash/crc32"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that index.ts and zlib.ts declare.
var Functions = native.Functions{
	"compressionOpen": open, "compressionStep": step, "compressionFlush": flush, "compressionClose": closeCodec,
	"compressionCRC": func(c *native.Call) (any, error) {
		return int64(crc32.Update(uint32(c.Int(1)), crc32.IEEETable, c.Bytes(0))), nil
	},
}

// piece is the most that a step reads, and about the most that it returns.
const piece = 64 << 10

// A codec converts one stream.
type codec interface {
	// step uses some of the input, and returns output that is valid until the next step. If last is
	// set, no input follows. The codec is idle if it can't go on without more input.
	step(input []byte, last bool) (output []byte, used int, idle bool, err error)
	// size returns how many bytes the codec holds at most.
	size() int
	close()
}

// codecs are the open streams of a run.
type codecs struct{ native.Handles[codec] }

func (all *codecs) Close() {
	for _, c := range all.All {
		c.close()
	}
}

// open gets a format and whether to compress, and returns a handle. node:zlib adds a level and a
// dictionary.
func open(c *native.Call) (any, error) {
	f, known := formats[c.Text(0)]
	if !known {
		return nil, native.TypeError("%.40q is not a compression format", c.Text(0))
	}
	level, dictionary := flate.DefaultCompression, []byte(nil)
	if c.Has(2) {
		if len(c.Bytes(3)) > piece {
			return nil, native.RangeError("a dictionary can have up to %d KiB", piece>>10)
		}
		level, dictionary = c.Int(2), append(dictionary, c.Bytes(3)...)
	}
	var opened codec
	var err error
	if !c.Bool(1) {
		opened = newDecompressor(c.Text(0), f, dictionary, c.Has(2))
	} else if opened, err = newCompressor(f, level, dictionary); err != nil {
		return nil, err
	}
	if err := c.Hold(opened.size()); err != nil {
		opened.close()
		return nil, err
	}
	return native.State[codecs](c.Run).Add(opened), nil
}

// step gets a handle, input, and whether that is the last. It returns the results of [codec.step].
func step(c *native.Call) (any, error) {
	found, err := native.State[codecs](c.Run).Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	input := c.Bytes(1)
	cut := len(input) > piece
	output, used, idle, err := found.step(input[:min(len(input), piece)], c.Bool(2) && !cut)
	if err != nil {
		return nil, err
	}
	c.Yield()
	return []any{output, used, idle && (!cut || used < piece)}, nil
}

// flush returns what a compressor has held back.
func flush(c *native.Call) (any, error) {
	found, err := native.State[codecs](c.Run).Get(c.Int(0))
	if writing, ok := found.(*compressor); ok {
		return writing.flush()
	}
	return []byte{}, err
}

// closeCodec ignores unknown handles, as a script may cancel a stream of an earlier run.
func closeCodec(c *native.Call) (any, error) {
	all := native.State[codecs](c.Run).All
	found, isOpen := all[c.Int(0)]
	if !isOpen {
		return nil, nil
	}
	delete(all, c.Int(0))
	found.close()
	return nil, c.Hold(-found.size())
}
