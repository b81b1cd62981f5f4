package keptfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

const (
	// The header consists of the tag and length of field 15, the magic word, and the checksum.
	headerTag, magic = "\x7a\x0a", "crc32c"
	headerSize       = len(headerTag) + len(magic) + crc32.Size
	// firstField is the tag with which files without a header begin.
	firstField = "\x0a"
)

// ErrDamaged means that a file doesn't contain what was written to it.
var ErrDamaged = atomicfile.ErrDamaged

// Write replaces the file at path, or creates it.
func Write(path string, m proto.Message) error {
	body, err := proto.Marshal(m)
	if err == nil {
		err = atomicfile.Write(path, append(header(body), body...))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// Read reads the file at path into m. After an error, the caller must not use m.
func Read(path string, m proto.Message) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if !withoutHeader(raw) {
		if len(raw) < headerSize || !bytes.HasPrefix(raw, header(raw[headerSize:])) {
			return fmt.Errorf("read %s: %w: its checksum doesn't match", path, ErrDamaged)
		}
		raw = raw[headerSize:]
	}
	if err := proto.Unmarshal(raw, m); err != nil {
		return fmt.Errorf("read %s: %w: %w", path, ErrDamaged, err)
	}
	return nil
}

func header(body []byte) []byte {
	return binary.BigEndian.AppendUint32([]byte(headerTag+magic), atomicfile.Checksum(0, body))
}

// withoutHeader reports whether a version without checksums has written a file. The magic word
// reveals a header whose first byte has changed.
func withoutHeader(raw []byte) bool {
	return len(raw) > len(headerTag) && bytes.HasPrefix(raw, []byte(firstField)) &&
		!bytes.HasPrefix(raw[len(headerTag):], []byte(magic))
}
