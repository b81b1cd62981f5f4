package modulewire

import (
	"errors"
	"io"
	"iter"

	"github.com/klauspost/compress/zstd"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// chunkSize is how many bytes of a module go into one message.
	chunkSize = 256 << 10
	// minChunk is the size below which a chunk fits into one packet anyway.
	minChunk = 1 << 10
	// maxChunk is the most that a compressed chunk may contain. It is part of the protocol.
	maxChunk = 1 << 20
)

// Chunks returns the next size bytes of r in at least one chunk. It doesn't reuse their memory,
// since gRPC may still refer to it.
func Chunks(r io.Reader, size int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for left := size; ; left -= chunkSize {
			chunk := make([]byte, min(left, chunkSize))
			_, err := io.ReadFull(r, chunk)
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				err = errors.New("it has changed during the transfer")
			}
			if !yield(chunk, err) || err != nil || left <= chunkSize {
				return
			}
		}
	}
}

// Codec encodes or decodes the chunks of one transfer. The zero value is ready to use. It starts no
// goroutines, so it needs no closing.
type Codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// Encode returns a chunk as it is sent: compressed, if that is wanted and makes it smaller.
func (c *Codec) Encode(chunk []byte, compress bool) (_ []byte, compressed bool) {
	if !compress || len(chunk) < minChunk || len(chunk) > maxChunk {
		return chunk, false
	}
	if c.encoder == nil {
		c.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(chunkSize), zstd.WithEncoderCRC(false)) // the options are valid
	}
	if frame := c.encoder.EncodeAll(chunk, make([]byte, 0, len(chunk)/2)); len(frame) < len(chunk) {
		return frame, true
	}
	return chunk, false
}

// Message is a message with a chunk.
type Message interface {
	GetChunk() []byte
	GetCompressed() bool
}

// Decode returns the module's bytes in a message.
func (c *Codec) Decode(m Message) ([]byte, error) {
	if !m.GetCompressed() {
		return m.GetChunk(), nil
	}
	if c.decoder == nil { // the options are valid
		c.decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxChunk))
	}
	chunk, err := c.decoder.DecodeAll(m.GetChunk(), nil)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a compressed chunk of a module must be Zstandard with at most 1 MiB: %w", err)
	}
	return chunk, nil
}
