package preview2

import (
	"context"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// The number of a transfer would name another visitor's blob in the next request.
func TestTransferEndsWithItsRequest(t *testing.T) {
	guest, calls := &world.Guest{}, 0
	guest.Block = func(_ context.Context, do func()) { do() }
	guest.Granted.Session = new(capability.Session)
	kept := newTransfer(world.Call{Guest: guest, Access: &guest.Granted, Context: t.Context()})
	count := func() error {
		calls++
		return nil
	}
	first := kept.wait(count)
	guest.Granted.Session = new(capability.Session)
	if second := kept.wait(count); first != nil || second == nil || calls != 1 {
		t.Errorf("the requests get %v and %v, after %d calls", first, second, calls)
	}
}
