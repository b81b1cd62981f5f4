package budget

import (
	"cmp"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// relieveEvery is how often guests are checked while a wish waits. A guest is measured if it is in
	// the same wait at measuredAt checks.
	relieveEvery, measuredAt = 2 * time.Millisecond, 2
	// patience is how long a wish waits before streams are ended for it.
	patience = 100 * time.Millisecond
	// streamAfter is how long a response must last to count as a stream.
	streamAfter = time.Second
	// longWait is how long a wish may wait before the node counts as short of memory.
	longWait = time.Second
)

// relieve finds memory for those who wait, until nobody does.
func (b *Budget) relieve() {
	tick := time.Tick(relieveEvery)
	var claims []*Claim
	for range tick {
		b.lockWithTotal()
		if b.serveLocked(); len(b.waiting) == 0 {
			b.relieved = false
			b.mu.Unlock()
			return
		}
		b.judgeLocked()
		claims = append(claims[:0], b.claims...)
		surplus := b.surplusLocked()
		var cause error
		if len(surplus) > 0 {
			cause = b.lackLocked(rpc.Internal)
		}
		starved, need := b.starvedLocked()
		b.mu.Unlock()
		starved.MakeRoom(int64(need))
		for _, c := range surplus {
			c.guest.End(cause)
		}
		for _, c := range claims {
			c.measure()
		}
	}
}

// starvedLocked returns the account of a wish that has waited long, and that others leave too
// little even if all other requests end. It also returns the missing bytes. The account may be nil.
func (b *Budget) starvedLocked() (_ *ram.Account, need uint64) {
	var smallest *Claim
	for _, w := range b.waiting {
		if time.Since(w.since) < ram.EndAfter {
			break
		}
		if w.size > b.total && (smallest == nil || w.size < need) {
			smallest, need = w.claim, w.size
		}
	}
	if smallest == nil {
		return nil, 0
	}
	return smallest.charge, need - min(need, smallest.has)
}

// Shrink lowers the claims of the guests that have been waiting since the last call.
func (b *Budget) Shrink(int64) {
	b.mu.Lock()
	claims := slices.Clone(b.claims)
	b.mu.Unlock()
	for _, c := range claims {
		c.measure()
	}
}

// judgeLocked decides whether wishes wait because of memory, or because of the number of guests.
func (b *Budget) judgeLocked() {
	oldest := b.waiting[0]
	needed := max(oldest.size, oldest.claim.account.usual)
	for _, c := range b.claims {
		needed += min(c.has, c.size.Load())
	}
	if b.scarce = needed > b.total/2; b.scarce && time.Since(oldest.since) >= longWait {
		b.shortAt = time.Now()
	}
}

// surplusLocked returns the streams that must end for the oldest wish, if streams exceed their
// share. The instance whose streams hold the most loses one each time, whichever instance has
// caused the shortage. Its bloated streams come first, then its newest. The last stream never ends
// for others.
func (b *Budget) surplusLocked() []*Claim {
	oldest := b.waiting[0]
	if time.Since(oldest.since) < patience {
		return nil
	}
	var streams []*Claim
	var held uint64
	heldBy := map[*Account]uint64{}
	began := time.Now().Add(-streamAfter)
	for _, c := range b.claims {
		if c.ended {
			return nil // its memory may be enough
		}
		if !c.since.IsZero() && !c.since.After(began) {
			streams, held = append(streams, c), held+c.measured
			heldBy[c.account] += c.measured
		}
	}
	if held <= b.streamsShare() {
		return nil
	}
	need := oldest.size
	if need == 0 {
		need = b.first(&oldest.claim.holding)
	}
	// WebSockets were admitted within the share. They exceed it when they grow a little, or when the
	// total shrinks. That costs none of them its connection while the wish can fit beside them.
	if held+need <= b.admitsUpTo() {
		streams = slices.DeleteFunc(streams, func(c *Claim) bool { return c.admitted && c.bloat() == 0 })
	}
	slices.SortFunc(streams, func(a, b *Claim) int { return cmp.Or(cmp.Compare(b.bloat(), a.bloat()), b.since.Compare(a.since)) })
	var surplus []*Claim
	for freed := uint64(0); len(streams) > 1 && freed < need && held-freed > b.streamsShare(); {
		c := slices.MaxFunc(streams, func(a, b *Claim) int { return cmp.Compare(heldBy[a.account], heldBy[b.account]) })
		c.ended, freed = true, freed+c.measured
		heldBy[c.account] -= c.measured
		surplus, streams = append(surplus, c), slices.DeleteFunc(streams, func(c *Claim) bool { return c.ended })
	}
	return surplus
}

// measure lowers the claim of a guest that has been waiting since the last call.
func (c *Claim) measure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen++; c.resident != nil && c.seen == measuredAt {
		c.parkLocked()
	}
}

// parkLocked lowers the claim of a guest that waits. The caller holds the claim's lock.
func (c *Claim) parkLocked() {
	b := c.budget
	resident, heap := c.resident()
	since, responding := c.guest.Responding()
	b.mu.Lock()
	defer b.mu.Unlock()
	c.since = since
	b.park(&c.holding, c.size.Load(), resident, responding)
	c.charge.SetHeap(int64(heap))
	c.granted.Store(c.has)
	b.serveLocked()
}
