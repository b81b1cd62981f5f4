package jsobjects

import (
	"fmt"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// An object that has reached its memory limit may go on if one part in freeShare is free again.
const freeShare = 32

// checkedRefusals is the guest's count of refusals after the last check.
type checkedRefusals int

// CheckMemory resets an object that has reached its limit and is still full, and doesn't return
// then. The error alone doesn't tell: frameworks catch it, and a full guest can't report it.
func CheckMemory(r *native.Run) {
	if r.Object == nil || r.Object.Storage == nil || r.MemoryRefusals() == 0 {
		return
	}
	checked := native.State[checkedRefusals](r)
	if int(*checked) == r.MemoryRefusals() {
		return
	}
	if r.Ask("allocateInObject", r.MemoryLimit/freeShare) == nil {
		resetForMemory(r)
	}
	*checked = checkedRefusals(r.MemoryRefusals())
}

// outOfMemory resets an object that has not caught a failed allocation. The object may also have
// got such an error from a call, or have thrown null itself.
func outOfMemory(c *native.Call, _ *objects.Guest) (any, error) {
	if c.MemoryRefusals() > 0 {
		resetForMemory(c.Run)
	}
	return nil, nil
}

func resetForMemory(r *native.Run) {
	r.Block(func() {
		r.Object.Fail(fmt.Errorf("the Durable Object was reset, because it ran out of memory at its limit of %d MiB: "+
			"keep less in memory, or raise --memory", r.MemoryLimit>>20))
	})
}
