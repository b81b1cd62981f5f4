package bindings

import (
	"cmp"
	"hash/maphash"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// mostLimited is how many keys of an app a node counts apart in one period, in 2 MB. Further keys
// share as many counters, so that a flood of keys frees nobody from the limit.
const mostLimited = 1 << 16

// window identifies one period of an app.
type window struct {
	app     string
	seconds int
	start   int64
}

// limiters has the counters of this node. As at Cloudflare, each place counts by itself.
var limiters = struct {
	sync.Mutex

	seed   maphash.Seed
	counts map[window]map[uint64]int
}{seed: maphash.MakeSeed(), counts: map[window]map[uint64]int{}}

// rateLimit takes a namespace, a key, a limit and a period, and reports whether the call is within
// the limit.
func rateLimit(c *native.Call) (any, error) {
	key, limit, seconds := maphash.Comparable(limiters.seed, [2]string{c.Text(0), c.Text(1)}), c.Int(2), c.Int(3)
	session, err := c.Granted()
	if err != nil {
		return nil, err
	}
	if seconds != 10 && seconds != 60 {
		return nil, native.RangeError("the period is %d: want 10 or 60", seconds)
	}
	owner := cmp.Or(session.App(), session.Caller().Name)
	return countCall(window{owner, seconds, time.Now().Unix() / int64(seconds)}, key) <= limit, nil
}

func countCall(w window, key uint64) int {
	limiters.Lock()
	defer limiters.Unlock()
	counts := limiters.counts[w]
	if counts == nil {
		counts = map[uint64]int{}
		limiters.counts[w] = counts
		time.AfterFunc(time.Duration(w.seconds)*time.Second, func() {
			limiters.Lock()
			defer limiters.Unlock()
			delete(limiters.counts, w)
		})
	}
	if counts[key] == 0 && len(counts) >= mostLimited {
		key %= mostLimited
	}
	counts[key]++
	return counts[key]
}
