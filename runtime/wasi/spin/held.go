package spin

import (
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

const (
	// maxHeld limits the memory of the host for a guest's lists of keys, and for its commands to Redis
	// with their replies.
	maxHeld = 32 << 20
	// itemBytes is what each item of a list takes beside its content.
	itemBytes = 64
)

// held is how much of maxHeld all calls of a guest have taken.
type held struct{ bytes int }

// share is the part of one call.
type share struct {
	of    *held
	bytes int
}

func newShare(g *world.Guest) *share { return &share{of: world.State[held](g)} }

// take adds an item of a list with a size, or returns an error if there is no room.
func (s *share) take(size int) error {
	if size > maxHeld-itemBytes-s.of.bytes {
		return capability.Errorf(capability.Exhausted,
			"the guest's lists of keys, and its commands and replies of Redis, would take more than %d MiB at once", maxHeld>>20)
	}
	s.bytes += size + itemBytes
	s.of.bytes += size + itemBytes
	return nil
}

func (s *share) release() {
	s.of.bytes -= s.bytes
	s.bytes = 0
}
