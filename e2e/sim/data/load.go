package data

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// slots is the number of keys or rows of a series.
const slots = 12

// series is a sequence of numbered writes, which fill the slots in turn. Each write succeeds only
// if its slot holds the previous one. So a later write can't hide that an earlier one was lost.
type series struct {
	sim   *sim
	name  string
	group string
	store store

	done atomic.Int64 // so many writes are acknowledged, and the next one may have taken effect
}

// store keeps the slots of a series in one of the groups.
type store interface {
	// write returns the call that makes a write. It takes effect once, however often it is made.
	write(number int64, value []byte) call
	// read returns the value of a slot, or nil.
	read(ctx context.Context, n *node, slot int64) ([]byte, error)
	// readOwn is like read, from a follower's own copy. Its error wraps errAgain without a lease.
	readOwn(ctx context.Context, n *node, slot int64) ([]byte, error)
}

// call is a request to the node that leads. It may be repeated if its error wraps errAgain.
type call func(context.Context, *node) error

var errAgain = errors.New("try again")

// value returns what a write stores. Some values are larger than a block.
func (s *series) value(number int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%d of %s;", number, s.name), 1+int(number*number*31%500))
}

// keepWriting writes until ctx ends.
func (s *series) keepWriting(ctx context.Context) {
	for number := int64(0); retry.Pause(ctx, rand.N(2*second)); number++ {
		if err := s.sim.onLeader(ctx, s.group, s.store.write(number, s.value(number))); err != nil {
			s.sim.violate("write %d of %s: %w", number, s.name, err)
			return
		}
		s.done.Store(number + 1)
	}
}

// keepReading reads until ctx ends. Every other read is of the newest write.
func (s *series) keepReading(ctx context.Context) {
	for retry.Pause(ctx, rand.N(2*second)) {
		if done := s.done.Load(); done > 0 {
			s.check(ctx, (done-1-rand.Int64N(2)*rand.Int64N(min(done, slots)))%slots)
			s.checkFollowers(ctx)
		}
	}
}

// checkAll reads all slots that have been written.
func (s *series) checkAll(ctx context.Context) {
	for slot := range min(s.done.Load(), slots) {
		s.check(ctx, slot)
	}
}

// check reads a slot that has been written, through the leader.
func (s *series) check(ctx context.Context, slot int64) {
	if err := s.sim.onLeader(ctx, s.group, s.checked(s.store.read, slot)); err != nil {
		s.sim.violate("read slot %d of %s: %w", slot, s.name, err)
	}
}

// checkFollowers reads the newest write from the own copies of all hosts, for a moment.
func (s *series) checkFollowers(ctx context.Context) {
	for range 5 {
		if !retry.Pause(ctx, second/20) {
			return
		}
		for _, h := range s.sim.hosts {
			slot := (s.done.Load() - 1) % slots
			err := h.use(ctx, s.checked(s.store.readOwn, slot))
			if err != nil && !errors.Is(err, errAgain) && !errors.Is(err, errDown) {
				s.sim.violate("read slot %d of %s on %s: %w", slot, s.name, h.nodeID(), err)
			}
		}
	}
}

// checked returns a call that reads a slot. That must hold its newest acknowledged write, or a
// later one.
func (s *series) checked(read func(context.Context, *node, int64) ([]byte, error), slot int64) call {
	return func(ctx context.Context, n *node) error {
		newest := slot + (s.done.Load()-1-slot)/slots*slots
		value, err := read(ctx, n, slot)
		if err != nil {
			return err
		}
		for number := newest; number <= s.done.Load(); number += slots {
			if bytes.Equal(value, s.value(number)) {
				return nil
			}
		}
		return fmt.Errorf("write %d was acknowledged, but the slot has %d bytes that begin with %.30q", newest, len(value), value)
	}
}

// onLeader repeats a call until it is answered, or ctx ends. Clients reach all hosts, so they also
// call a leader that is cut off and doesn't know of its successor.
func (s *sim) onLeader(ctx context.Context, group string, c call) error {
	for {
		leaders := slices.DeleteFunc(slices.Clone(s.hosts), func(h *host) bool { return !h.leads(group) })
		if len(leaders) > 0 {
			h := leaders[rand.IntN(len(leaders))]
			attempt, cancel := context.WithTimeout(ctx, 10*second)
			err := h.use(attempt, c)
			cancel()
			if err == nil {
				return nil
			}
			if !errors.Is(err, errAgain) && !errors.Is(err, errDown) {
				return fmt.Errorf("on %s: %w", h.nodeID(), err)
			}
		}
		if !retry.Pause(ctx, second/5) {
			return context.Cause(ctx)
		}
	}
}
