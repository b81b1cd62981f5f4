package runtime

import (
	"bytes"
	"context"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
)

var _ = offerFunctions([]hostFunction{
	{"queue_send", params(textArg, textArg, textArg, textArg, longArg, longArg), i32, queueSend, isCall},
})

// noConnection stands for a job that is sent outside of a transaction.
const noConnection = -1

func queueSend(ctx context.Context, h *host) (int64, error) {
	capabilityID, queue := h.takeCapability(), h.text("the queue")
	j := capability.Job{Data: bytes.Clone(h.bytes("the job", capability.MaxJob)), Key: h.text("the key"), Delay: h.takeTime()}
	connection := h.takeLong()
	if connection < noConnection || connection > math.MaxUint32 {
		h.refuse(invalidArgument("connection %d: want the number of one, or -1 for none", connection))
	}
	s, err := h.ready()
	if err == nil {
		err = awaitClosedFiles(ctx, h)
	}
	if err != nil {
		return 0, err
	}
	var id string
	if connection == noConnection {
		id, err = s.SendJob(ctx, capabilityID, queue, j)
	} else {
		id, err = s.SendJobIn(ctx, uint32(connection), capabilityID, queue, j)
	}
	h.result = []byte(id)
	return int64(len(id)), err
}
