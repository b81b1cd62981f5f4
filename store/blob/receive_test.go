package blob

import (
	"testing"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// encodedStream receives one message with a codec.
type encodedStream struct {
	codec   string
	message []byte
}

func (s encodedStream) RecvMsg(into any) error {
	return encoding.GetCodecV2(s.codec).Unmarshal(mem.BufferSlice{mem.SliceBuffer(s.message)}, into)
}

func FuzzReceiverGetsWhatProtobufGets(f *testing.F) {
	good, _ := proto.Marshal(&pb.PutBlobRequest{ContentType: "a/b", Data: []byte("data"), Last: true})
	for _, message := range [][]byte{nil, good, good[:len(good)-3], append(good, good...)} {
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		want := &pb.PutBlobRequest{}
		invalid := proto.Unmarshal(message, want) != nil
		for _, codec := range []string{"proto", "blob"} {
			got := &pb.PutBlobRequest{}
			data, err := new(Receiver).Receive(encodedStream{codec, message}, got)
			if got.Data = data; (err != nil) != invalid || !invalid && !proto.Equal(got, want) {
				t.Errorf("%s: got %v, %v; want %v", codec, got, err, want)
			}
		}
	})
}
