package budget

import (
	"cmp"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// This file decides who gets how much. It doesn't wait, and has no locks.

const (
	// mostActive and mostGuests limit how many guests compute, and how many exist. Small guests would
	// otherwise fill the processors and the kernel's table of mappings before they fill the memory.
	mostActive, mostGuests = 256, 10_000
)

// state is the memory of all guests, in bytes.
type state struct {
	total, used uint64
	wanted      uint64 // what new guests leave for others who wait for the node's memory
	outgrown    uint64 // the sum of the limits of the guests that need much more than usual
	resting     uint64 // the sum of what streams and WebSockets keep while they wait
}

// Account is the memory of the guests of one instance. Its zero value is ready for use.
type Account struct {
	// App is charged for it in the node's budget.
	App string

	used    uint64
	streams uint64 // the part of used for guests that have waited during their response
	usual   uint64 // the moving average of the sizes that its guests reach; 0 before the first one
	idle    uint64 // what its last new WebSocket had when it first waited
	active  int    // guests that are not known to wait
	queued  int    // requests without a guest
}

// holding is the memory of one guest, in bytes.
type holding struct {
	account *Account
	charge  *ram.Account // follows has
	limit   uint64
	has     uint64
	// expected is how large the guest may grow without taking a turn.
	expected uint64
	// measured is what the guest had when it was last found waiting, and lean what it had the first
	// time. Both are 0 before that.
	measured, lean uint64
	// rests is its part of state.resting.
	rests uint64

	parked   bool // it has not asked for more since it was measured
	admitted bool // as a WebSocket
	outgrown bool // it has a turn
	streams  bool // it was found waiting during its response
}

func (h *holding) isRestingStream() bool { return h.streams && h.parked }

func (s *state) free() uint64 { return s.total - min(s.used, s.total) }

// first returns the memory that a new guest gets.
func (s *state) first(h *holding) uint64 {
	usual := h.account.usual
	if cautious := s.total / 8; usual == 0 || h.account.active == 0 && usual > cautious {
		usual = cautious // without a new guest, the instance would never learn that it needs less
	}
	return min(max(usual, s.total/mostActive, 1), h.limit)
}

// fits reports whether a guest may grow to a size. With size 0, it reports whether it may begin.
func (s *state) fits(h *holding, size uint64) bool {
	if size == 0 {
		// An instance leaves a quarter for others, not counting its streams, which others can end. All
		// instances leave an eighth for guests to grow.
		need, a := s.first(h), h.account
		if a.active > 0 && s.used+need+s.wanted > s.total {
			return false
		}
		return s.used+need <= s.total && (a.used == 0 || a.used-a.streams+need <= s.total/4*3 && s.used+need <= s.admitsUpTo())
	}
	switch {
	case size <= h.has:
		return true
	case s.used+size-h.has > s.total:
		return false
	}
	return h.outgrown || s.isOrdinary(h, size) || s.outgrown == 0 || s.used+s.outgrown+h.limit <= s.total
}

// isOrdinary reports whether a guest may grow to a size without a turn. The last sixteenth of the
// memory is for the guests that have one.
func (s *state) isOrdinary(h *holding, size uint64) bool {
	return size <= h.expected && s.used+size-h.has <= s.total/16*15
}

// begin gives a new guest its first memory.
func (s *state) begin(h *holding) {
	s.set(h, s.first(h))
	s.expect(h, h.has)
	h.account.active++
}

func (s *state) expect(h *holding, size uint64) { h.expected = size + min(size, s.total/64) }

// grow gives a guest more memory.
func (s *state) grow(h *holding, size uint64) {
	if size <= h.has {
		return
	}
	if !h.outgrown && !s.isOrdinary(h, size) {
		h.outgrown = true
		s.outgrown += h.limit
	}
	if h.parked {
		h.parked = false
		h.account.active++
	}
	s.set(h, size)
}

// park leaves a guest that waits only its resident memory. size is that of its linear memory. A
// guest that is still growing keeps its turn, unless it streams and so may never end.
func (s *state) park(h *holding, size, resident uint64, streams bool) {
	s.leave(h, size)
	if streams && !h.streams {
		h.streams = true
		h.account.streams += h.has
	}
	if streams && size > h.expected {
		s.expect(h, size)
	}
	if size <= h.expected {
		s.endTurn(h)
	}
	h.measured = min(h.has, max(resident, s.total/mostGuests, 1))
	if h.lean == 0 && h.rests > 0 {
		h.account.idle = h.measured
	}
	h.lean = cmp.Or(h.lean, h.measured)
	if h.streams {
		s.setResting(h, h.measured)
	}
	s.set(h, h.measured)
}

// end releases the memory of a guest that has reached a size.
func (s *state) end(h *holding, size uint64) {
	s.leave(h, size)
	s.endTurn(h)
	s.setResting(h, 0)
	s.set(h, 0)
}

// stay reports whether a guest fits into the share of streams once it waits. If so, it counts there
// from now on, so that a burst of clients can't exceed the share.
func (s *state) stay(h *holding) bool {
	need := max(h.account.idle, 1)
	if s.resting-h.rests > 0 && s.resting-h.rests+need > s.streamsShare() {
		return false
	}
	s.setResting(h, need)
	h.admitted = true
	return true
}

func (s *state) setResting(h *holding, rests uint64) {
	s.resting += rests - h.rests
	h.rests = rests
}

// leave notes that a guest is not active. The first time, its instance learns from its size.
func (s *state) leave(h *holding, size uint64) {
	a := h.account
	if !h.parked {
		h.parked = true
		a.active--
	}
	switch {
	case h.measured > 0 || size == 0:
	case a.usual == 0:
		a.usual = size
	default:
		a.usual = (3*a.usual + size + 3) / 4
	}
}

func (s *state) endTurn(h *holding) {
	if h.outgrown {
		h.outgrown = false
		s.outgrown -= h.limit
	}
}

func (s *state) set(h *holding, has uint64) {
	s.used += has - h.has
	h.account.used += has - h.has
	if h.streams {
		h.account.streams += has - h.has
	}
	h.has = has
	h.charge.Set(int64(has))
}

// admitsUpTo returns up to how much memory in use an instance gets further guests.
func (s *state) admitsUpTo() uint64 { return s.total / 8 * 7 }

// streamsShare returns how much memory streams may keep while others wait.
func (s *state) streamsShare() uint64 { return s.total / 4 * 3 }

// bloat returns how much a guest has grown since it began to wait, if it has more than doubled.
// Such a stream has usually collected garbage, and needs less when its client reconnects.
func (h *holding) bloat() uint64 {
	if h.measured <= 2*h.lean {
		return 0
	}
	return h.measured - h.lean
}
