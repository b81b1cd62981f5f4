package runtime

import (
	"sync"
	"time"
)

const (
	// pauseFor is the minimum pause of a guest that has used up its share. It is too short to be
	// noticed, and a thousand times the cost of switching guests. (If the kernel counts time in
	// periods of 100 ms, a pause may take nearly that long.)
	pauseFor = 10 * time.Millisecond
	// mostCredit limits how much unused share a guest may save up. It covers a pause that ends as
	// late as it was long.
	mostCredit = 2 * pauseFor
)

// pace enforces a hard limit on a guest's CPU time. Over any period, the guest computes for at most
// its share of that period and of mostCredit, plus the time between two calls of pause. Only the
// guest's own goroutine uses it.
type pace struct {
	share   int           // in thousandths of a core; 0 for no limit
	counted time.Duration // CPU time that paid includes
	paid    time.Duration // when the guest's share covers the CPU time that it has used
}

// pause returns how long the guest must pause, given the time and its total CPU time.
func (p *pace) pause(now, computed time.Duration) time.Duration {
	if p.share == 0 {
		return 0
	}
	p.paid = max(p.paid, now-mostCredit) + (computed-p.counted)*1000/time.Duration(p.share)
	p.counted = computed
	if p.paid <= now {
		return 0
	}
	return p.paid - now + pauseFor
}

// sharedPace is the one hard limit of a [family], or of a guest and its side turns.
type sharedPace struct {
	origin time.Time

	mu   sync.Mutex // guards pace; a leaf
	pace pace
}

// pause is like [pace.pause] for one of the guests, whose own pace says what is counted already.
func (p *sharedPace) pause(own *pace, computed time.Duration) time.Duration {
	more := computed - own.counted
	own.counted = computed
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pace.pause(time.Since(p.origin), p.pace.counted+more)
}
