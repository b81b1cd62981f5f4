package sharp

import (
	"image"
	"math"
)

// picture holds pixels. Each has red, green, blue and alpha, also if the picture is grey or opaque.
// So each step is written once.
type picture struct {
	job *job

	pix                   []byte
	width, height, stride int
	give                  func() // releases the memory of pix

	isGrey, hasAlpha bool
	premultiplied    bool
}

// pixel has red, green, blue and alpha.
type pixel = [4]byte

const opaque = 255

func checkSize(width, height int) {
	if width < 1 || height < 1 || width > longestSide || height > longestSide {
		fail("a picture can't have %d by %d pixels: each side must have 1 to %d", width, height, longestSide)
	}
}

// reserve sets the size, and counts the memory for it.
func (p *picture) reserve(width, height int) {
	checkSize(width, height)
	p.width, p.height, p.stride = width, height, 4*width
	p.give = p.job.take(p.stride * height)
}

// fill allocates what is reserved, and lets a function write each row.
func (p *picture) fill(write func(y int, row []byte)) {
	p.pix = make([]byte, p.stride*p.height)
	p.eachRow(write)
}

// redraw replaces the pixels with new ones. The function gets the old picture.
func (p *picture) redraw(width, height int, write func(old *picture, y int, row []byte)) {
	old := *p
	p.reserve(width, height)
	p.fill(func(y int, row []byte) { write(&old, y, row) })
	old.give()
}

func (p *picture) eachRow(do func(y int, row []byte)) {
	for y := range p.height {
		p.job.yield()
		do(y, p.row(y))
	}
}

// eachPixel is for steps that may be slow. The others loop over rows.
func (p *picture) eachPixel(change func(*pixel)) {
	p.eachRow(func(_ int, row []byte) {
		for ; len(row) >= 4; row = row[4:] {
			change((*pixel)(row))
		}
	})
}

func (p *picture) row(y int) []byte { return p.pix[y*p.stride:][:4*p.width] }

func (p *picture) at(x, y int) *pixel { return (*pixel)(p.pix[y*p.stride+4*x:]) }

func (p *picture) channels() int {
	n := 3
	if p.isGrey {
		n = 1
	}
	if p.hasAlpha {
		n++
	}
	return n
}

// image returns the same memory for an encoder.
func (p *picture) image() *image.NRGBA {
	return &image.NRGBA{Pix: p.pix, Stride: p.stride, Rect: image.Rect(0, 0, p.width, p.height)}
}

// samples returns the channels of each pixel, without those that the picture lacks.
func (p *picture) samples() []byte {
	channels := p.channels()
	p.job.take(p.width * p.height * channels)
	all := make([]byte, 0, p.width*p.height*channels)
	p.eachPixel(func(c *pixel) {
		all = append(all, c[0])
		if !p.isGrey {
			all = append(all, c[1], c[2])
		}
		if p.hasAlpha {
			all = append(all, c[3])
		}
	})
	return all
}

// widen fills a row from samples with 1 to 4 channels. Each sample has size bytes, the highest
// first.
func widen(row, samples []byte, channels, size int) {
	if channels == 4 && size == 1 {
		copy(row, samples)
		return
	}
	for at := 0; len(row) >= 4; at, row = at+channels*size, row[4:] {
		c := pixel{samples[at], samples[at], samples[at], opaque}
		if channels >= 3 {
			c[1], c[2] = samples[at+size], samples[at+2*size]
		}
		if channels%2 == 0 {
			c[3] = samples[at+(channels-1)*size]
		}
		*(*pixel)(row) = c
	}
}

func paint(row []byte, c pixel) {
	for ; len(row) >= 4; row = row[4:] {
		*(*pixel)(row) = c
	}
}

func (c color) pixel() pixel { return pixel{level(c[0]), level(c[1]), level(c[2]), level(c[3])} }

// level clips a number to the range of a channel, and drops its fraction as libvips does.
func level(v float64) byte {
	if math.IsNaN(v) {
		return 0
	}
	return byte(min(max(v, 0), 255))
}

func clip(v int32) byte { return byte(min(max(v, 0), 255)) }
