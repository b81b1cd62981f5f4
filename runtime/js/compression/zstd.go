package compression

import (
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The reader's window is the largest that HTTP allows. It is enough for the levels up to 19.
const zstdWriterWindow, zstdReaderWindow = 256 << 10, 8 << 20

// With a concurrency of 1, the library computes on the guest's goroutine, and starts no others.
var zstandard = &format{
	newWriter: func(_ int, dictionary []byte) (writer, error) {
		if len(dictionary) > 0 {
			return nil, errZstdDictionary
		}
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(zstdWriterWindow), zstd.WithZeroFrames(true))
	},
	newReader: func(r io.Reader, dictionary []byte) (io.Reader, error) {
		if len(dictionary) > 0 {
			return nil, errZstdDictionary
		}
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(zstdReaderWindow))
	},
	writerBytes: 3 << 20, readerBytes: zstdReaderWindow + 4<<20,
}

var errZstdDictionary = native.TypeError("wasmatrix has no dictionaries for Zstandard: remove the option dictionary")
