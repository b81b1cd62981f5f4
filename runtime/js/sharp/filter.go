package sharp

import (
	"encoding/binary"
	"math"
)

// filter makes new rows as weighted sums of old ones, or new columns. Resizing and blurring differ
// only in their weights.
type filter struct {
	length int // of the result
	// weigh calls add for the old places that make a new one, in rising order. Places beyond an edge
	// count as that edge. The weights may have any sum.
	weigh func(at int, add func(old int, weight float64))
}

// filter applies one filter to the rows, and one to the columns. Either may be nil.
func (p *picture) filter(down, across *filter) {
	if down == nil && across == nil {
		return
	}
	checkSize(across.lengthFor(p.width), down.lengthFor(p.height))
	p.filterAndTranspose(down)
	p.filterAndTranspose(across)
}

func (f *filter) lengthFor(old int) int {
	if f == nil {
		return old
	}
	return f.length
}

// weightBits is the precision of a weight. A sum for one channel has 32 bits, and may overshoot.
const weightBits = 20

// filterAndTranspose filters the rows, and writes them as columns. So the same loop does both
// directions, and always reads along rows.
func (p *picture) filterAndTranspose(f *filter) {
	const strip, block = 512, 16 // the sums of a strip fit the processor's cache, and a block fills a line of it
	old := *p
	p.reserve(f.lengthFor(old.height), old.width)
	p.pix = make([]byte, p.stride*p.height)
	var all [block]taps
	var sums [strip][2]uint64
	for first := 0; first < p.width; first += block {
		some := all[:min(block, p.width-first)]
		for n := range some {
			p.job.yield()
			some[n].set(f, first+n, old.height)
		}
		for left := 0; left < old.width; left += strip {
			for n := range some {
				some[n].sum(&old, left, sums[:min(strip, old.width-left)])
				writeColumn(p.pix[left*p.stride+4*(first+n):], p.stride, sums[:min(strip, old.width-left)])
			}
		}
	}
	old.give()
}

// taps are the weights of the old rows for a new one.
type taps struct {
	first   int
	exact   []float64
	weights []int32 // their sum is 1<<weightBits
}

func (t *taps) set(f *filter, at, length int) {
	t.first, t.exact, t.weights = at, t.exact[:0], t.weights[:0]
	if f == nil {
		t.weights = append(t.weights, 1<<weightBits)
		return
	}
	total := 0.0
	f.weigh(at, func(old int, weight float64) {
		old = min(max(old, 0), length-1)
		if len(t.exact) == 0 {
			t.first = old
		}
		if old-t.first == len(t.exact) {
			t.exact = append(t.exact, 0)
		}
		t.exact[old-t.first] += weight
		total += weight
	})
	sum, rounded := 0.0, int32(0)
	for _, weight := range t.exact { // rounding the sums loses nothing, however many weights there are
		sum += weight
		next := int32(math.Round(sum / total * (1 << weightBits)))
		t.weights, rounded = append(t.weights, next-rounded), next
	}
}

// Each sum has two channels in its halves, so a pixel takes two multiplications. The bias keeps the
// lower half from borrowing, since weights may be negative.
const (
	halvesMask = 0xff<<32 | 0xff
	bias       = 1<<31 + 1<<(weightBits-1)
)

func (t *taps) sum(p *picture, left int, sums [][2]uint64) {
	for n := range sums {
		sums[n] = [2]uint64{bias<<32 | bias, bias<<32 | bias}
	}
	for n := 0; n < len(t.weights); n += 2 {
		if n%64 == 0 {
			p.job.yield()
		}
		upper := p.pix[(t.first+n)*p.stride+4*left:]
		if n+1 == len(t.weights) {
			addRows(sums, upper, upper, uint64(t.weights[n]), 0)
		} else {
			addRows(sums, upper, upper[p.stride:], uint64(t.weights[n]), uint64(t.weights[n+1]))
		}
	}
}

func addRows(sums [][2]uint64, upper, lower []byte, upperWeight, lowerWeight uint64) {
	upper, lower = upper[:4*len(sums)], lower[:4*len(sums)]
	for x := range sums {
		a, b := uint64(binary.LittleEndian.Uint32(upper[4*x:4*x+4])), uint64(binary.LittleEndian.Uint32(lower[4*x:4*x+4]))
		sums[x][0] += (a|a<<16)&halvesMask*upperWeight + (b|b<<16)&halvesMask*lowerWeight
		sums[x][1] += (a>>8|a<<8)&halvesMask*upperWeight + (b>>8|b<<8)&halvesMask*lowerWeight
	}
}

func writeColumn(to []byte, stride int, sums [][2]uint64) {
	channel := func(half uint64) byte { return clip(int32(uint32(half)-1<<31) >> weightBits) }
	for y, s := range sums {
		*(*pixel)(to[y*stride:]) = pixel{channel(s[0]), channel(s[1]), channel(s[0] >> 32), channel(s[1] >> 32)}
	}
}

// blur applies a Gaussian filter, which ends where it falls below least. A sigma of -1 takes the
// mean of 3 by 3 pixels.
func (p *picture) blur(sigma, least float64, isExact bool) {
	const mostSigma, steps = 1000, 20
	weights := []float64{1, 1} // by distance
	if sigma > mostSigma || sigma != -1 && sigma < 0.2 {
		fail("blur takes a sigma from 0.3 to %d", mostSigma)
	} else if sigma > 0 {
		weights = weights[:1]
		for x := 1; x < int(8*sigma); x++ {
			weight := math.Exp(-float64(x*x) / (2 * sigma * sigma))
			if weight < least {
				break
			}
			if !isExact {
				weight = math.RoundToEven(weight*steps) / steps
			}
			weights = append(weights, weight)
		}
	}
	weigh := func(at int, add func(int, float64)) {
		for distance := 1 - len(weights); distance < len(weights); distance++ {
			add(at+distance, weights[max(distance, -distance)])
		}
	}
	p.filter(&filter{p.height, weigh}, &filter{p.width, weigh})
}
