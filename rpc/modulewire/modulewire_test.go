package modulewire

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func FuzzChunksAreBoundedAndUnchanged(f *testing.F) {
	full, _ := new(Codec).Encode(make([]byte, maxChunk), true)
	var unannounced bytes.Buffer
	w, _ := zstd.NewWriter(&unannounced, zstd.WithWindowSize(chunkSize))
	_, _ = w.Write(make([]byte, 4*maxChunk))
	_ = w.Close()
	tooLarge := w.EncodeAll(make([]byte, maxChunk+1), nil)
	for _, seed := range [][]byte{nil, full, bytes.Repeat(full, 50), unannounced.Bytes(), tooLarge} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		m := &pb.PushModuleRequest{Chunk: data, Compressed: true}
		if chunk, _ := new(Codec).Decode(m); len(chunk) > maxChunk {
			t.Errorf("%d bytes became %d", len(data), len(chunk))
		}
		m.Chunk, m.Compressed = new(Codec).Encode(data, true)
		if chunk, err := new(Codec).Decode(m); err != nil || !bytes.Equal(chunk, data) || len(m.GetChunk()) > len(data) {
			t.Errorf("%d bytes were sent as %d, and became %d: %v", len(data), len(m.GetChunk()), len(chunk), err)
		}
	})
}

// slowNode takes half a minute for each chunk, and ten minutes for its copies.
type slowNode struct {
	pb.ModuleServiceClient
	grpc.ClientStream

	ctx    context.Context
	older  bool
	module []byte
	sent   int
}

func (n *slowNode) StatModule(context.Context, *pb.StatModuleRequest, ...grpc.CallOption) (*pb.StatModuleResponse, error) {
	if n.older {
		return &pb.StatModuleResponse{}, nil
	}
	return &pb.StatModuleResponse{AcceptsCompressed: true, CopiedBytes: uint64(time.Now().Unix())}, nil
}

func (n *slowNode) PushModule(ctx context.Context, _ ...grpc.CallOption) (pb.ModuleService_PushModuleClient, error) {
	n.ctx = ctx
	return n, nil
}

func (n *slowNode) Send(m *pb.PushModuleRequest) error {
	if !retry.Pause(n.ctx, 30*time.Second) {
		return n.ctx.Err()
	}
	chunk, err := new(Codec).Decode(m)
	n.module, n.sent = append(n.module, chunk...), n.sent+len(m.GetChunk())
	return err
}

func (n *slowNode) CloseAndRecv() (*pb.PushModuleResponse, error) {
	retry.Pause(n.ctx, 10*time.Minute)
	return &pb.PushModuleResponse{}, n.ctx.Err()
}

// A deploy over 5 Mbit failed, because a push had one second for each MiB.
func TestPushLastsWhileItAdvancesAndCompressesIfItMay(t *testing.T) {
	module := bytes.Repeat([]byte("module"), chunkSize+1)
	for older, want := range map[bool]rpc.Code{false: "", true: rpc.Timeout} {
		synctest.Test(t, func(t *testing.T) {
			node := &slowNode{older: older}
			err := stall.Do(t.Context(), Patience, func(ctx context.Context) error {
				_, err := Push{Chunks: Chunks(bytes.NewReader(module), int64(len(module)))}.To(ctx, node)
				return err
			})
			if rpc.CodeOf(err) != want || !bytes.Equal(node.module, module) || older != (node.sent == len(module)) {
				t.Errorf("older: %t; %d bytes have arrived as %d: %v", older, len(node.module), node.sent, err)
			}
		})
	}
}
