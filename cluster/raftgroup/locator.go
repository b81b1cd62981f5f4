package raftgroup

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// RetryDelay is the pause after a round in which no node could serve a call.
const RetryDelay = 50 * time.Millisecond

// Locator finds the leader of a group. A node with a copy knows it; others remember what they were
// told. It is safe for concurrent use.
type Locator struct {
	// Leader is [Group.Leader], or nil.
	Leader func() (nodeID string, self bool)

	told atomic.Pointer[string]
}

func (l *Locator) known() (nodeID string, self bool) {
	if l.Leader == nil {
		return "", false
	}
	return l.Leader()
}

// Likely returns the node that probably leads, or "".
func (l *Locator) Likely() string {
	id, _ := l.known()
	if told := l.told.Load(); id == "" && told != nil {
		return *told
	}
	return id
}

// Remember notes that a node has served a call, or was named as the leader.
func (l *Locator) Remember(nodeID string) {
	if told := l.told.Load(); told == nil || *told != nodeID {
		l.told.Store(new(nodeID))
	}
}

// Forget notes that a node is unreachable, or doesn't lead.
func (l *Locator) Forget(nodeID string) {
	if told := l.told.Load(); told != nil && *told == nodeID {
		l.told.CompareAndSwap(told, nil)
	}
}

// Replaced reports whether it is useless to wait for a node, given those that may lead.
func (l *Locator) Replaced(nodeID string, candidates []string) bool {
	if leader, _ := l.known(); leader != "" {
		return leader != nodeID
	}
	return !slices.Contains(candidates, nodeID)
}

// Attempt makes a call on a node, which may be this one. again reports whether another attempt may
// succeed. leader is the node that the answer has named, if any.
type Attempt func(ctx context.Context, nodeID string) (again bool, leader string)

// Ask makes attempts until one is final, and reports false if ctx ends first. In each round it asks
// all candidates once, the likeliest first. An attempt ends early if its node is replaced.
func (l *Locator) Ask(ctx context.Context, candidates func() []string, attempt Attempt) bool {
	for lasts := true; lasts && retry.Pass(ctx) == nil; lasts = retry.Pause(ctx, RetryDelay) {
		if id, self := l.known(); self {
			if again, _ := attempt(ctx, id); !again {
				return true
			}
		} else if l.round(ctx, candidates, attempt) {
			return true
		}
	}
	return false
}

func (l *Locator) round(ctx context.Context, candidates func() []string, attempt Attempt) (final bool) {
	for left, next := candidates(), l.Likely(); len(left) > 0 && ctx.Err() == nil && retry.Pass(ctx) == nil; {
		at := max(0, slices.Index(left, next))
		id := left[at]
		watched, cancel := context.WithCancel(ctx)
		stop := retry.Watch(func() {
			if l.Replaced(id, candidates()) {
				cancel()
			}
		})
		again, leader := attempt(watched, id)
		stop()
		if cancel(); !again {
			l.Remember(id)
			return true
		}
		l.Forget(id)
		left, next = slices.Concat(left[:at], left[at+1:]), cmp.Or(leader, l.Likely())
	}
	return false
}
