package atomicfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrDamaged means that a file doesn't contain what was written to it.
var ErrDamaged = errors.New("the file is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum continues the CRC-32C of some data, which usually begins with 0.
func Checksum(sum uint32, data []byte) uint32 { return crc32.Update(sum, castagnoli, data) }

// Envelope is the format of one record: a magic text, then the length and the checksum of the
// body, both big-endian, and the body.
type Envelope struct {
	Magic string // ends with the version of the format
	Limit uint32 // bytes of the body
}

// Seal returns the record for a body.
func (e Envelope) Seal(body []byte) []byte {
	head := binary.BigEndian.AppendUint32([]byte(e.Magic), uint32(len(body)))
	return append(binary.BigEndian.AppendUint32(head, Checksum(0, body)), body...)
}

// Open reads one record, and returns its body. Errors wrap [ErrDamaged], unless r has failed.
func (e Envelope) Open(r io.Reader) ([]byte, error) {
	head, err := readAll(r, len(e.Magic)+8)
	if err != nil {
		return nil, err
	}
	head, known := bytes.CutPrefix(head, []byte(e.Magic))
	size := binary.BigEndian.Uint32(head)
	if !known || size > e.Limit {
		return nil, fmt.Errorf("%w, or of another version", ErrDamaged)
	}
	body, err := readAll(r, int(size))
	if err == nil && Checksum(0, body) != binary.BigEndian.Uint32(head[4:]) {
		return nil, fmt.Errorf("%w: its checksum doesn't match", ErrDamaged)
	}
	return body, err
}

// readAll takes memory only for the bytes that arrive.
func readAll(r io.Reader, size int) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(b) < size {
		err = fmt.Errorf("%w: it is cut off", ErrDamaged)
	}
	return b, err
}
