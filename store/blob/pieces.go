package blob

import (
	"io"
	"io/fs"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// PieceSize is the unit in which contents are sent and checked, in bytes. It is part of the
// protocol and of the files.
const PieceSize = 256 << 10

// Buffer has room for a piece.
type Buffer = [PieceSize]byte

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// GetBuffer returns a buffer with any content.
func GetBuffer() *Buffer { return buffers.Get().(*Buffer) }

// PutBuffer puts a buffer back into the pool. The caller must not use it afterwards.
func PutBuffer(b *Buffer) { buffers.Put(b) }

// Pieces returns how many pieces a content has.
func Pieces(size int64) int64 { return (size + PieceSize - 1) / PieceSize }

// PieceLength returns the length of a piece of a content, or an error if it has no such piece.
func PieceLength(size, n int64) (int, error) {
	if n < 0 || n >= Pieces(size) {
		return 0, capability.Errorf(capability.InvalidRequest, "a content of %d bytes has no piece %d", size, n)
	}
	return int(min(PieceSize, size-n*PieceSize)), nil
}

// Fill reads until a buffer is full or the reader ends, and returns what it has read. Unlike
// [io.ReadFull], it can tell the end from a reader that fails with [io.ErrUnexpectedEOF].
func Fill(from io.Reader, buffer []byte) (data []byte, ended bool, _ error) {
	for filled := 0; filled < len(buffer); {
		n, err := from.Read(buffer[filled:])
		if filled += n; err == io.EOF { // a wrapped one is a broken connection
			return buffer[:filled], true, nil
		} else if err != nil {
			return nil, false, err
		}
	}
	return buffer, false, nil
}

// Source has the pieces of a content.
type Source interface {
	// Piece returns a piece, which is valid until the next call.
	Piece(n int64) ([]byte, error)
	io.Closer
}

// Filler is a [Source] that can also put a piece into its caller's buffer, which saves a copy.
type Filler interface {
	// FillPiece returns the length of the piece. After an error, the buffer may have any bytes.
	FillPiece(n int64, into *Buffer) (int, error)
}

// FillPiece puts a piece of any source into a buffer.
func FillPiece(from Source, n int64, into *Buffer) (int, error) {
	if filler, ok := from.(Filler); ok {
		return filler.FillPiece(n, into)
	}
	data, err := from.Piece(n)
	if err != nil {
		return 0, err
	}
	return copy(into[:], data), nil
}

// Reader reads a content from its pieces.
type Reader struct {
	from     Source // nil when the reader is closed
	size, at int64
	piece    []byte // the last one that was read
	begin    int64  // where it begins
}

// NewReader returns a reader that closes its source when it is closed.
func NewReader(from Source, size int64) *Reader { return &Reader{from: from, size: size} }

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (_ int, err error) {
	switch {
	case r.from == nil:
		return 0, fs.ErrClosed
	case r.at >= r.size:
		return 0, io.EOF
	case r.at%PieceSize == 0 && len(p) >= PieceSize:
		r.piece = nil // the source may reuse its bytes
		n, err := FillPiece(r.from, r.at/PieceSize, (*Buffer)(p))
		r.at += int64(n)
		return n, err
	case r.at < r.begin || r.at >= r.begin+int64(len(r.piece)):
		r.begin = r.at - r.at%PieceSize
		if r.piece, err = r.from.Piece(r.at / PieceSize); err != nil {
			r.piece = nil
			return 0, err
		}
	}
	n := copy(p, r.piece[r.at-r.begin:])
	r.at += int64(n)
	return n, nil
}

// Seek implements [io.Seeker].
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.size
	}
	if offset < 0 {
		return r.at, capability.Errorf(capability.InvalidRequest, "position %d is before the beginning of the blob", offset)
	}
	r.at = offset
	return offset, nil
}

// Close implements [io.Closer]. A second call does nothing.
func (r *Reader) Close() error {
	from := r.from
	if r.from, r.piece = nil, nil; from == nil {
		return nil
	}
	return from.Close()
}

// readAhead is how many pieces a [Pipeline] asks for in advance. Those that don't fit into the
// stream's window wait on the server.
const readAhead = 4

// Pipeline is a [Source] on a stream whose requests each get one piece. While the pieces are read
// in order, it asks for further ones in advance. After an error, it must be closed.
type Pipeline struct {
	Size    int64
	Ask     func(n int64) error
	Receive func() ([]byte, error)
	Cancel  func()

	next, asked int64 // the pieces from next to before asked are on their way
	inOrder     int64 // how many were read since the last jump
}

// Piece implements [Source].
func (p *Pipeline) Piece(n int64) ([]byte, error) {
	length, err := PieceLength(p.Size, n)
	if err != nil {
		return nil, err
	}
	if n != p.next {
		for ; p.next < p.asked; p.next++ {
			if _, err := p.Receive(); err != nil {
				return nil, err
			}
		}
		p.next, p.asked, p.inOrder = n, n, 0
	}
	for ; p.asked <= n+min(p.inOrder, readAhead) && p.asked < Pieces(p.Size); p.asked++ {
		if p.Ask(p.asked) != nil {
			break // Receive returns why the stream has ended
		}
	}
	p.next, p.inOrder = n+1, p.inOrder+1
	data, err := p.Receive()
	if err == nil && len(data) != length {
		return nil, capability.Errorf(capability.Internal, "piece %d has %d bytes instead of %d", n, len(data), length)
	}
	return data, err
}

// Close implements [Source].
func (p *Pipeline) Close() error {
	p.Cancel()
	return nil
}
