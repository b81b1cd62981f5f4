package vitals

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// maxProviders is the maximum number of providers that are counted. Calls to others are ignored.
const maxProviders = 256

// Calls counts the calls of a node's guests to providers. It is safe for concurrent use, and the
// zero value is ready to use.
type Calls struct {
	of sync.Map // provider ID → *calls
	n  atomic.Int32
}

// calls counts the calls to one provider.
type calls struct {
	errors  atomic.Uint64
	latency [Buckets]atomic.Uint64
	took    atomic.Int64 // total duration of all calls in nanoseconds
}

// Add counts a call.
func (c *Calls) Add(providerID string, took time.Duration, failed bool) {
	of, ok := c.of.Load(providerID)
	if !ok {
		if c.n.Load() >= maxProviders {
			return
		}
		if of, ok = c.of.LoadOrStore(providerID, &calls{}); !ok {
			c.n.Add(1)
		}
	}
	to := of.(*calls)
	to.latency[BucketOf(took)].Add(1)
	to.took.Add(int64(took))
	if failed {
		to.errors.Add(1)
	}
}

// Forget removes the counts of one provider.
func (c *Calls) Forget(providerID string) {
	if _, known := c.of.LoadAndDelete(providerID); known {
		c.n.Add(-1)
	}
}

// Counted has the totals of one provider.
type Counted struct {
	Calls, Errors uint64
	Took          time.Duration // total duration of all calls
	// AtMost has the number of calls that took at most a certain time, for a few durations. Each
	// duration is four times the one before.
	AtMost map[time.Duration]uint64
}

// boundEvery is the number of buckets between two durations of [Counted]: two doublings.
const boundEvery = 4

// Each calls f with the totals of each provider.
func (c *Calls) Each(f func(providerID string, counted Counted)) {
	c.of.Range(func(id, of any) bool {
		to := of.(*calls)
		counted := Counted{Errors: to.errors.Load(), Took: time.Duration(to.took.Load()), AtMost: map[time.Duration]uint64{}}
		for b := range to.latency {
			counted.Calls += to.latency[b].Load()
			if end := b + 1; b%boundEvery == 0 && end < Buckets {
				counted.AtMost[lower(end)] = counted.Calls
			}
		}
		f(id.(string), counted)
		return true
	})
}

// Message returns the totals by provider.
func (c *Calls) Message() (all []*pb.ProviderCalls) {
	c.of.Range(func(id, of any) bool {
		to := of.(*calls)
		// Errors are read first. Add counts the latency first, so there are never more errors than
		// calls.
		m := &pb.ProviderCalls{ProviderId: id.(string), Errors: to.errors.Load()}
		end := 0
		counts := make([]uint64, Buckets)
		for b := range counts {
			if counts[b] = to.latency[b].Load(); counts[b] > 0 {
				end = b + 1
			}
		}
		m.Latency = counts[:end]
		all = append(all, m)
		return true
	})
	slices.SortFunc(all, func(a, b *pb.ProviderCalls) int { return strings.Compare(a.GetProviderId(), b.GetProviderId()) })
	return all
}
