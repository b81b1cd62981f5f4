package sharp

import (
	"math"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// statistics is the result of stats. Upload forms call it to see whether a file can be decoded.
type statistics struct {
	Channels  []channelStatistics `json:"channels"`
	IsOpaque  bool                `json:"isOpaque"`
	Entropy   float64             `json:"entropy"`
	Sharpness float64             `json:"sharpness"`
	Dominant  map[string]int      `json:"dominant"`
}

type channelStatistics struct {
	Min        int     `json:"min"`
	Max        int     `json:"max"`
	Sum        int     `json:"sum"`
	SquaresSum int     `json:"squaresSum"`
	Mean       float64 `json:"mean"`
	Stdev      float64 `json:"stdev"`
	MinX       int     `json:"minX"`
	MinY       int     `json:"minY"`
	MaxX       int     `json:"maxX"`
	MaxY       int     `json:"maxY"`
}

func stats(j *job, o *options) (any, error) {
	h := o.Input.readHeader(j.yield)
	p := o.Input.load(j, h, 1)
	s := statistics{IsOpaque: p.image().Opaque(), Dominant: p.dominantColor()}
	scale := 1
	if h.Depth == "ushort" {
		scale = math.MaxUint16 / math.MaxUint8
	}
	for _, channel := range [...][]int{1: {0}, {0, 3}, {0, 1, 2}, {0, 1, 2, 3}}[p.channels()] {
		s.Channels = append(s.Channels, p.statisticsOf(channel, scale))
	}
	p.makeGrey()
	s.Entropy, s.Sharpness = p.entropy(), p.sharpness()
	return native.AsJSON(s)
}

func (p *picture) statisticsOf(channel, scale int) channelStatistics {
	s := channelStatistics{Min: math.MaxInt, Max: -1}
	p.eachRow(func(y int, row []byte) {
		sum, squares := 0, 0
		for x := range p.width {
			v := int(row[4*x+channel]) * scale
			sum, squares = sum+v, squares+v*v
			if v < s.Min {
				s.Min, s.MinX, s.MinY = v, x, y
			}
			if v > s.Max {
				s.Max, s.MaxX, s.MaxY = v, x, y
			}
		}
		s.Sum, s.SquaresSum = s.Sum+sum, s.SquaresSum+squares
	})
	s.Mean, s.Stdev = float64(s.Sum)/float64(p.width*p.height), p.deviation(s.Sum, s.SquaresSum)
	return s
}

// deviation returns the standard deviation of a number that each pixel has.
func (p *picture) deviation(sum, squares int) float64 {
	count := float64(p.width * p.height)
	return math.Sqrt(math.Abs(float64(squares)-float64(sum)*float64(sum)/count) / max(count-1, 1))
}

// dominantColor returns the middle of the fullest of 4096 boxes of colors.
func (p *picture) dominantColor() map[string]int {
	counts := make([]int, 1<<12)
	part := func(level byte) int { return int(level) * 16 / 257 } // as in libvips
	p.eachPixel(func(c *pixel) { counts[part(c[1])<<8|part(c[0])<<4|part(c[2])]++ })
	box := slices.Index(counts, slices.Max(counts))
	return map[string]int{"r": box>>4&15*16 + 8, "g": box>>8*16 + 8, "b": box&15*16 + 8}
}

// entropy returns the bits per pixel of a grey picture.
func (p *picture) entropy() (bits float64) {
	var counts [256]int
	p.eachPixel(func(c *pixel) { counts[c[0]]++ })
	for _, count := range counts {
		if share := float64(count) / float64(p.width*p.height); count > 0 {
			bits -= share * math.Log2(share)
		}
	}
	return bits
}

// sharpness returns the standard deviation of a grey picture's Laplacian.
func (p *picture) sharpness() float64 {
	const scale = 9
	sum, squares := 0, 0
	p.eachRow(func(y int, row []byte) {
		above, below := p.row(max(y-1, 0)), p.row(min(y+1, p.height-1))
		for at := 0; at < len(row); at += 4 {
			v := int(above[at]) + int(below[at]) + int(row[max(at-4, 0)]) + int(row[min(at+4, len(row)-4)]) - 4*int(row[at])
			sum, squares = sum+v, squares+v*v
		}
	})
	return p.deviation(sum, squares) / scale
}
