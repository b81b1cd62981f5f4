package agent

import (
	"context"
	"fmt"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Eight stalled uploads kept a node from receiving any other module.
func TestStalledPushesLeaveAPlaceToAnotherSender(t *testing.T) {
	h, module := newHost(t, "n1", nil, nil), []byte("\x00asm\x01\x00\x00\x00")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	begin := func(hash string, replica bool) pb.ModuleService_PushModuleClient {
		stream, err := h.modules.PushModule(ctx)
		if err == nil {
			err = stream.Send(&pb.PushModuleRequest{ModuleHash: hash, SizeBytes: uint64(len(module)), Chunk: module, Replica: replica})
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	for n := range 2 * maxPushes {
		begin(hashOf([]byte{byte(n)}), false)
	}
	eventually(t, "the uploads have their places", func() error {
		if held := h.Agent.modules.pushes.Held(); held != maxPushes {
			return fmt.Errorf("they hold %d", held)
		}
		return nil
	})
	if _, err := begin(hashOf(module), true).CloseAndRecv(); err != nil {
		t.Error(err)
	}
}
