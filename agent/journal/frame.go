package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The format of the file. All numbers are little-endian.
//
//	header   magic (8)   version (4)   CRC32C of both (4)
//	frame    marker (4)  length of the payload (4)  CRC32C of both (4)  payload
//
// The payload:
//
//	kind (1)  followed, depending on the kind, by
//	          instance  the marshaled pb.Instance
//	          removal   the instance's ID
//	          meta      length of the key (uvarint)  key  value
//
// If several frames have the same key, the last one counts.
const (
	magic   = "\xffwmjrnl\n"
	version = 1

	// marker begins each frame. Its first two bytes never occur in UTF-8, so no text from a user or
	// guest can look like a frame when a reader searches for the next intact one.
	marker = "\xff\xfewm"

	headerSize      = len(magic) + 4 + 4
	frameHeaderSize = len(marker) + 4 + 4

	// maxPayload tells a valid length from garbage. Records arrive in gRPC messages of at most 4
	// MiB.
	maxPayload = 16 << 20
)

// kind is the type of a frame.
type kind byte

const (
	kindInstance kind = 'i'
	kindRemoval  kind = 'r'
	kindMeta     kind = 'm'
)

func header() []byte {
	h := binary.LittleEndian.AppendUint32([]byte(magic), version)
	return binary.LittleEndian.AppendUint32(h, atomicfile.Checksum(0, h))
}

// parseHeader returns why data has no valid header, or an empty string. It returns an error only
// for an intact header of another version.
func parseHeader(data []byte) (why string, err error) {
	if len(data) < headerSize {
		return fmt.Sprintf("the file's header is cut off after %d of %d bytes", len(data), headerSize), nil
	}
	sum := headerSize - 4
	if binary.LittleEndian.Uint32(data[sum:]) != atomicfile.Checksum(0, data[:sum]) || string(data[:len(magic)]) != magic {
		return "the file's header is damaged", nil
	}
	if v := binary.LittleEndian.Uint32(data[len(magic):]); v != version {
		return "", fmt.Errorf("unknown format version %d, want %d; run the version of wasmatrix that wrote the file, "+
			"or move it away to start without records", v, version)
	}
	return "", nil
}

func instanceFrame(rec *pb.Instance) ([]byte, error) {
	if rec.GetInstanceId() == "" {
		return nil, errors.New("the record has no instance id")
	}
	frame, err := proto.MarshalOptions{}.MarshalAppend(begin(kindInstance, 0), rec)
	if err != nil {
		return nil, err
	}
	return seal(frame)
}

func removalFrame(id string) ([]byte, error) {
	return seal(append(begin(kindRemoval, len(id)), id...))
}

func metaFrame(key string, value []byte) ([]byte, error) {
	frame := begin(kindMeta, binary.MaxVarintLen64+len(key)+len(value))
	frame = binary.AppendUvarint(frame, uint64(len(key)))
	frame = append(frame, key...)
	return seal(append(frame, value...))
}

// begin returns the start of a frame, with capacity for the given number of bytes after the kind.
func begin(k kind, room int) []byte {
	frame := make([]byte, frameHeaderSize+1, frameHeaderSize+1+room)
	copy(frame, marker)
	frame[frameHeaderSize] = byte(k)
	return frame
}

// seal sets the length and checksum of a frame whose payload is complete.
func seal(frame []byte) ([]byte, error) {
	payload := frame[frameHeaderSize:]
	if len(payload) > maxPayload {
		return nil, fmt.Errorf("%d bytes exceed the maximum of %d for an entry", len(payload), maxPayload)
	}
	length := frame[len(marker) : len(marker)+4]
	binary.LittleEndian.PutUint32(length, uint32(len(payload)))
	binary.LittleEndian.PutUint32(frame[len(marker)+4:], checksum(length, payload))
	return frame, nil
}

func checksum(length, payload []byte) uint32 {
	return atomicfile.Checksum(atomicfile.Checksum(0, length), payload)
}

// frameAt returns the frame at the beginning of data, or the reason why there is none.
func frameAt(data []byte) (frame []byte, why string) {
	if len(data) < frameHeaderSize {
		return nil, fmt.Sprintf("a frame is cut off after %d bytes", len(data))
	}
	if string(data[:len(marker)]) != marker {
		if len(bytes.Trim(data[:frameHeaderSize], "\x00")) == 0 {
			return nil, "zeros where a frame should begin"
		}
		return nil, "no frame begins here"
	}
	length := data[len(marker) : len(marker)+4]
	size := int(binary.LittleEndian.Uint32(length))
	if size == 0 || size > maxPayload {
		return nil, fmt.Sprintf("a frame says that it has %d bytes", size)
	}
	payload := data[frameHeaderSize:]
	if len(payload) < size {
		return nil, fmt.Sprintf("a frame is cut off after %d of %d bytes", len(payload), size)
	}
	payload = payload[:size]
	if binary.LittleEndian.Uint32(data[len(marker)+4:]) != checksum(length, payload) {
		return nil, "a frame's checksum does not match"
	}
	return data[:frameHeaderSize+size], ""
}

// frames is the [atomicfile.Codec] of the journal. Each frame counts by itself, so a reader
// continues after damage.
type frames struct{}

func (frames) Record(rest []byte) int {
	frame, _ := frameAt(rest)
	return len(frame)
}

func (f frames) Resumes(rest []byte) bool {
	return bytes.HasPrefix(rest, []byte(marker)) && f.Record(rest) > 0
}

// parseMeta parses the payload of a meta frame, without its kind.
func parseMeta(payload []byte) (key string, value []byte, err error) {
	size, n := binary.Uvarint(payload)
	if n <= 0 || size > uint64(len(payload)-n) {
		return "", nil, errors.New("its key is cut off")
	}
	rest := payload[n:]
	return string(rest[:size]), rest[size:], nil
}
