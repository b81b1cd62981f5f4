package compression

import (
	"bytes"
	"io"
	"slices"
	"testing"
)

// convert gives a codec its input in chunks, as index.ts does.
func convert(c codec, input []byte, size int) ([]byte, error) {
	defer c.close()
	var all []byte
	for _, chunk := range append(slices.Collect(slices.Chunk(input, size)), nil) {
		for last, idle := chunk == nil, false; !idle; {
			output, used, nowIdle, err := c.step(chunk, last)
			if err != nil {
				return all, err
			}
			all, chunk, idle = append(all, output...), chunk[used:], nowIdle
		}
	}
	return all, nil
}

func FuzzChunksDecompressLikeTheWhole(f *testing.F) {
	for _, format := range formats {
		c, err := newCompressor(format, -1, nil)
		if err != nil {
			f.Fatal(err)
		}
		packed, err := convert(c, bytes.Repeat([]byte("abc"), piece), piece)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packed, uint8(0))
		f.Add(packed[:len(packed)-1], uint8(6))
		f.Add(append(packed, 0), uint8(255))
	}
	f.Fuzz(func(t *testing.T, input []byte, size uint8) {
		for name, format := range formats {
			rest := bytes.NewReader(input)
			var want []byte
			r, wantErr := format.newReader(rest, nil)
			if wantErr == nil {
				want, wantErr = io.ReadAll(r)
			}
			got, err := convert(newDecompressor(name, format, nil, false), input, int(size)+1)
			if name == "brotli" && err != nil && wantErr != nil {
				continue // its output before an error depends on the chunks
			}
			if valid := wantErr == nil && rest.Len() == 0; valid != (err == nil) || !bytes.Equal(got, want) {
				t.Fatalf("%s: got %d bytes and %v, want %d and %v with %d left", name, len(got), err, len(want), wantErr, rest.Len())
			}
		}
	})
}
