//go:build all

package agent

import (
	"bytes"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

func TestModuleIsCompressedOnlyForNodesThatAcceptIt(t *testing.T) {
	h, module := newHost(t, "n1", nil, nil), actor(t)
	hash, size := hashOf(module), int64(len(module))
	push := modulewire.Push{Hash: hash, Size: uint64(size), Chunks: modulewire.Chunks(bytes.NewReader(module), size)}
	if _, err := push.To(t.Context(), h.modules); err != nil {
		t.Fatal(err)
	}
	for _, accepts := range []bool{false, true} {
		var (
			codec modulewire.Codec
			got   []byte
			sent  int
		)
		req := &pb.FetchModuleRequest{ModuleHash: hash, Offset: 7, AcceptsCompressed: accepts}
		for m, failure := range rpc.Messages(h.modules.FetchModule(t.Context(), req)) {
			chunk, err := codec.Decode(m)
			if failure != nil || err != nil {
				t.Fatal(failure, err)
			}
			got, sent = append(got, chunk...), sent+len(m.GetChunk())
		}
		if !bytes.Equal(got, module[7:]) || accepts != (sent < len(got)) {
			t.Errorf("accepts: %t; %d of %d bytes have arrived as %d", accepts, len(got), len(module), sent)
		}
	}
}
