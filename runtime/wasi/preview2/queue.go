package preview2

import (
	"bytes"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

var queueFunctions = world.Functions{"wasmatrix:queue/jobs#send": sendJob}

func sendJob(c world.Call) {
	queue, data := c.Arg(0).Text(world.MaxText), c.Arg(1).Bytes()
	if len(data) > capability.MaxJob {
		c.Return(capability.JobTooLarge(len(data)), setQueueError, nil)
		return
	}
	job, inTransaction := capability.Job{Data: bytes.Clone(data)}, false
	if which, options := c.Arg(2).Case(); which == abi.Some {
		const tooLong = uint64(capability.MaxJobDelay/time.Millisecond) + 1 // the session refuses it
		job.Delay = time.Duration(min(options.Field(0).Uint(), tooLong)) * time.Millisecond
		if which, key := options.Field(1).Case(); which == abi.Some {
			job.Key = key.Text(world.MaxText)
		}
		inTransaction = options.Field(2).Bool()
	}
	var id string
	err := c.Ask(func(s *capability.Session) (err error) {
		if err := c.AwaitFiles(c.Context); err != nil {
			return err
		}
		send := s.SendJob
		if inTransaction {
			send = s.SendJobInTransaction
		}
		id, err = send(c.Context, capability.TypeQueue, queue, job)
		return err
	})
	c.Return(err, setQueueError, func(to abi.Slot) { to.SetText(id) })
}

func setQueueError(to abi.Slot, err error) {
	const denied, unavailable, timeout, exhausted, other = 0, 1, 2, 3, 4
	e, which := capability.FromError(err), other
	switch e.Status {
	case capability.PermissionDenied, capability.UnknownGrant:
		which = denied
	case capability.Unavailable, capability.Conflict:
		which = unavailable
	case capability.Timeout:
		which = timeout
	case capability.Exhausted:
		which = exhausted
	default:
	}
	to.SetCase(which).SetText(e.Message)
}
