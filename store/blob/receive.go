package blob

import (
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Protobuf copies the data of each message into new memory. During a large upload, a node would
// grow by all the garbage that it allows. So uploads name a codec that sends the same bytes, and
// receives them into one buffer.

// Reusing is the option of a call whose server uses a [Receiver].
var Reusing = func() grpc.CallOption {
	c := codec{encoding.GetCodecV2(protocodec.Name)}
	encoding.RegisterCodecV2(c)
	return grpc.CallContentSubtype(c.Name())
}()

// DataMessage is a message with a field "data".
type DataMessage interface {
	proto.Message
	GetData() []byte
}

// Receiver receives the messages of one stream. The zero value is ready for use.
type Receiver struct {
	proto.Message // that is being received; a call without [Reusing] fills all of it

	buffer, data []byte
}

// Receive reads the next message, and returns its data, which is valid until the next call.
func (r *Receiver) Receive(stream interface{ RecvMsg(any) error }, into DataMessage) ([]byte, error) {
	r.Message, r.data = into, nil
	if err := stream.RecvMsg(r); err != nil || r.data != nil {
		return r.data, err
	}
	return into.GetData(), nil
}

type codec struct{ encoding.CodecV2 }

// Name implements [encoding.CodecV2].
func (codec) Name() string { return "blob" }

// Marshal implements [encoding.CodecV2]. For a piece, gRPC's own pool would clear a whole MiB.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(DataMessage)
	if !ok || len(m.GetData()) != PieceSize {
		return c.CodecV2.Marshal(v)
	}
	buffer := encodedPieces.Get(0)
	encoded, err := proto.MarshalOptions{}.MarshalAppend(*buffer, m)
	if err != nil {
		return nil, err
	}
	*buffer = encoded
	return mem.BufferSlice{mem.NewBuffer(buffer, &encodedPieces)}, nil
}

var encodedPieces piecePool

// piecePool has buffers for messages with a piece. It doesn't clear them.
type piecePool struct{ pool sync.Pool }

// Get implements [mem.BufferPool].
func (p *piecePool) Get(length int) *[]byte {
	buffer, ok := p.pool.Get().(*[]byte)
	if !ok {
		buffer = new([]byte)
	}
	*buffer = slices.Grow((*buffer)[:0], length)[:length]
	return buffer
}

// Put implements [mem.BufferPool].
func (p *piecePool) Put(buffer *[]byte) { p.pool.Put(buffer) }

// Unmarshal implements [encoding.CodecV2].
func (c codec) Unmarshal(encoded mem.BufferSlice, v any) error {
	r, ok := v.(*Receiver)
	if !ok {
		return c.CodecV2.Unmarshal(encoded, v)
	}
	r.buffer = slices.Grow(r.buffer[:0], encoded.Len())[:encoded.Len()]
	encoded.CopyTo(r.buffer)
	data := r.ProtoReflect().Descriptor().Fields().ByName("data").Number()
	var others []byte
	for rest := r.buffer; len(rest) > 0; {
		number, kind, length := protowire.ConsumeField(rest)
		if length < 0 {
			return protowire.ParseError(length)
		}
		if number == data && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(rest)
			r.data, _ = protowire.ConsumeBytes(rest[tag:])
		} else {
			others = append(others, rest[:length]...)
		}
		rest = rest[length:]
	}
	return proto.Unmarshal(others, r.Message)
}
