package compression

import (
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
)

// A format has the library's constructors. Given an [io.ByteReader], the readers of Go's own
// formats don't read ahead.
type format struct {
	newWriter func(level int, dictionary []byte) (writer, error)
	newReader func(r io.Reader, dictionary []byte) (io.Reader, error)
	// writerBytes and readerBytes are what they may need beyond those of deflate.
	writerBytes, readerBytes int
	// writers with the default settings are kept, because their tables take longer to allocate than a
	// page to compress.
	writers sync.Pool
}

type writer interface {
	io.WriteCloser
	Flush() error
	Reset(io.Writer)
}

// Higher settings of Brotli compute for seconds without a pause, in which a guest can't be stopped.
const brotliQuality, brotliWindow = 6, 18

var formats = map[string]*format{
	"gzip": {
		newWriter: func(level int, _ []byte) (writer, error) { return gzip.NewWriterLevel(nil, level) },
		newReader: func(r io.Reader, _ []byte) (io.Reader, error) {
			z, err := gzip.NewReader(r)
			if err != nil {
				return nil, err
			}
			z.Multistream(false) // the standard allows only one member
			return z, nil
		},
	},
	"deflate": {
		newWriter: func(level int, dictionary []byte) (writer, error) {
			return zlib.NewWriterLevelDict(nil, level, dictionary)
		},
		newReader: func(r io.Reader, dictionary []byte) (io.Reader, error) { return zlib.NewReaderDict(r, dictionary) },
	},
	"deflate-raw": {
		newWriter: func(level int, dictionary []byte) (writer, error) { return flate.NewWriterDict(nil, level, dictionary) },
		newReader: func(r io.Reader, dictionary []byte) (io.Reader, error) {
			return flate.NewReaderDict(r, dictionary), nil
		},
	},
	"brotli": {
		newWriter: func(level int, _ []byte) (writer, error) {
			if level < 0 || level > brotliQuality {
				level = brotliQuality
			}
			return brotli.NewWriterOptions(nil, brotli.WriterOptions{Quality: level, LGWin: brotliWindow}), nil
		},
		newReader:   func(r io.Reader, _ []byte) (io.Reader, error) { return brotli.NewReader(untilEnd{r}), nil },
		writerBytes: 3 << 20, readerBytes: 17 << 20,
	},
	"zstd": zstandard,
}

// untilEnd is the input of a reader that looks for more behind its data.
type untilEnd struct{ from io.Reader }

func (u untilEnd) Read(p []byte) (int, error) {
	n, err := u.from.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return n, io.EOF
	}
	return n, err
}
