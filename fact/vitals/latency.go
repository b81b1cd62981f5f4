package vitals

import (
	"math/bits"
	"time"
)

// Buckets is the number of buckets of a [Latency]: two for each doubling, from 1 µs to 17 s and
// beyond.
const Buckets = 50

// finest is the width of the narrowest bucket after the first.
const finest = 500 * time.Nanosecond

// Latency is a histogram of latencies. Bucket 0 is for calls below 1 µs. The others begin at 1,
// 1.5, 2, 3, 4, 6, 8 µs and so on.
type Latency [Buckets]float64

// BucketOf returns the bucket for a latency.
func BucketOf(took time.Duration) int {
	n := uint64(max(took, 0) / finest)
	octave := bits.Len64(n) - 2 // number of doublings above 1 µs
	if octave < 0 {
		return 0
	}
	half := int(n>>octave) & 1
	return min(1+2*octave+half, Buckets-1)
}

// lower returns the lower bound of a bucket.
func lower(bucket int) time.Duration {
	if bucket == 0 {
		return 0
	}
	octave, half := (bucket-1)/2, (bucket-1)%2
	return time.Duration(2+half) << octave * finest
}

// Total returns the number of calls.
func (l *Latency) Total() (n float64) {
	for _, some := range l {
		n += some
	}
	return n
}

// Quantile returns the q-quantile of the latencies, with q between 0 and 1. It reports false if
// there were no calls. The result is interpolated within a bucket, so it may be off by up to half.
func (l *Latency) Quantile(q float64) (_ time.Duration, ok bool) {
	total := l.Total()
	if total <= 0 {
		return 0, false
	}
	rank, last := q*total, 0
	for b, some := range l {
		if some <= 0 {
			continue
		}
		if rank <= some {
			from, to := lower(b), lower(b+1)
			return from + time.Duration(rank/some*float64(to-from)), true
		}
		rank -= some
		last = b
	}
	return lower(last + 1), true // only reached through rounding errors
}
