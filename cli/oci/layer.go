package oci

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"math"
	"path"

	"github.com/klauspost/compress/zstd"

	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The first bytes of the formats of layers.
var (
	wasmMagic = []byte(wasmbin.Magic)
	gzipMagic = []byte("\x1f\x8b")
	zstdMagic = []byte("\x28\xb5\x2f\xfd")
	tarMagic  = []byte("ustar")
)

const (
	tarMagicOffset = 257
	// maxWindow is the memory that a layer may need to be decompressed, as for the program zstd.
	maxWindow = 128 << 20
)

var errUnpacksTooLarge = invalid("the image unpacks to more than %s; push only the module, with `wasmatrix module push`",
	output.Size(maxImage))

// A visitor is called for each entry of a layer. name is an absolute and clean path, or "" if the
// layer is a single file. content is nil unless the entry is a regular file.
type visitor func(name string, content *bufio.Reader) error

// An unpacker reads the layers of an image, and limits what they unpack to.
type unpacker struct {
	left int64 // bytes
}

// walk visits the entries of a layer, which may be compressed and may be an archive. Its first
// bytes decide.
func (u *unpacker) walk(layer io.ReaderAt, visit visitor) error {
	err := u.decompress(bufio.NewReader(io.NewSectionReader(layer, 0, math.MaxInt64)), visit)
	_, coded := errors.AsType[*rpc.Error](err)
	if _, local := errors.AsType[*fs.PathError](err); err == nil || coded || local {
		return err
	}
	return invalid("a layer can't be unpacked (%w); build and push the image again", err)
}

func (u *unpacker) decompress(in *bufio.Reader, visit visitor) error {
	switch {
	case begins(in, 0, gzipMagic):
		plain, err := gzip.NewReader(in)
		if err != nil {
			return err
		}
		return u.entries(plain, visit)
	case begins(in, 0, zstdMagic):
		plain, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return err
		}
		defer plain.Close()
		return u.entries(plain, visit)
	}
	return u.entries(in, visit)
}

func (u *unpacker) entries(plain io.Reader, visit visitor) error {
	in := bufio.NewReader(&limited{plain, &u.left})
	if begins(in, 0, wasmMagic) || !begins(in, tarMagicOffset, tarMagic) {
		return visit("", in)
	}
	archive, content := tar.NewReader(in), bufio.NewReader(nil)
	for sizes := u.left + int64(in.Buffered()); ; {
		header, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && !errors.Is(err, tar.ErrInsecurePath): // no file gets that name
			return err
		case header.Typeflag != tar.TypeReg:
			err = visit(path.Clean("/"+header.Name), nil)
		case header.Size > sizes: // a sparse file is larger than what the archive has of it
			return errUnpacksTooLarge
		default:
			sizes -= header.Size
			content.Reset(archive)
			err = visit(path.Clean("/"+header.Name), content)
			u.left = min(u.left, sizes)
		}
		if err != nil {
			return err
		}
	}
}

// begins reports whether the next bytes have magic at an offset. The next read returns any error.
func begins(in *bufio.Reader, offset int, magic []byte) bool {
	start, _ := in.Peek(offset + len(magic))
	return len(start) > offset && bytes.Equal(start[offset:], magic)
}

// limited fails when more than the bytes that are left have been read.
type limited struct {
	io.Reader

	left *int64
}

func (l *limited) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	if *l.left -= int64(n); *l.left < 0 {
		return 0, errUnpacksTooLarge
	}
	return n, err
}
