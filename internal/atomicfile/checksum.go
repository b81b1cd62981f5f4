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

// Body returns the body of the record at the beginning of some bytes, or nil unless that is intact.
func (e Envelope) Body(b []byte) []byte {
	rest, ok := bytes.CutPrefix(b, []byte(e.Magic))
	if !ok || len(rest) < 8 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-8) {
		return nil
	}
	if body := rest[8:][:binary.BigEndian.Uint32(rest)]; Checksum(0, body) == binary.BigEndian.Uint32(rest[4:]) {
		return body
	}
	return nil
}

// Record implements [Codec].
func (e Envelope) Record(rest []byte) int {
	if body := e.Body(rest); body != nil {
		return len(e.Magic) + 8 + len(body)
	}
	return 0
}

// Resumes implements [Codec], for a log with one record in each write.
func (e Envelope) Resumes(rest []byte) bool { return e.Body(rest) != nil }

// readAll takes memory only for the bytes that arrive.
func readAll(r io.Reader, size int) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(size)))
	if err == nil && len(b) < size {
		err = fmt.Errorf("%w: it is cut off", ErrDamaged)
	}
	return b, err
}
