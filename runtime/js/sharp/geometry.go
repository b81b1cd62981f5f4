package sharp

import (
	"image"
	"math"
)

// turn rotates the picture clockwise by a multiple of 90 degrees.
func (p *picture) turn(degrees int) {
	right, bottom := p.width-1, p.height-1
	switch (degrees%360 + 360) % 360 {
	case 90:
		p.rearrange(p.height, p.width, func(y int) image.Point { return image.Pt(y, bottom) }, image.Pt(0, -1))
	case 180:
		p.rearrange(p.width, p.height, func(y int) image.Point { return image.Pt(right, bottom-y) }, image.Pt(-1, 0))
	case 270:
		p.rearrange(p.height, p.width, func(y int) image.Point { return image.Pt(right-y, 0) }, image.Pt(0, 1))
	}
}

// mirror swaps the top and the bottom (flip), and the left and the right (flop).
func (p *picture) mirror(flip, flop bool) {
	right, bottom := p.width-1, p.height-1
	switch {
	case flip && flop:
		p.turn(180)
	case flip:
		p.rearrange(p.width, p.height, func(y int) image.Point { return image.Pt(0, bottom-y) }, image.Pt(1, 0))
	case flop:
		p.rearrange(p.width, p.height, func(y int) image.Point { return image.Pt(right, y) }, image.Pt(-1, 0))
	}
}

// rearrange makes each row from a line of old pixels, which has a start and a direction.
func (p *picture) rearrange(width, height int, start func(y int) image.Point, direction image.Point) {
	p.redraw(width, height, func(old *picture, y int, row []byte) {
		from := start(y)
		at, step := from.Y*old.stride+4*from.X, direction.Y*old.stride+4*direction.X
		for ; len(row) >= 4; at, row = at+step, row[4:] {
			*(*pixel)(row) = pixel(old.pix[at:])
		}
	})
}

// rotate turns the picture clockwise by any angle. The result is large enough for its corners.
func (p *picture) rotate(degrees float64, background color) {
	behind := p.admit(background)
	sin, cos := math.Sincos(degrees * math.Pi / 180)
	w, h := float64(p.width), float64(p.height)
	left, top := math.Round(min(0, w*cos)+min(0, -h*sin)), math.Round(min(0, w*sin)+min(0, h*cos))
	width, height := math.Round(math.Abs(w*cos)+math.Abs(h*sin)), math.Round(math.Abs(w*sin)+math.Abs(h*cos))
	if was := p.premultiplied; p.hasAlpha { // libvips doesn't ask whether that is done
		p.premultiply()
		defer func() {
			p.unpremultiply()
			p.premultiplied = was
		}()
	}
	p.redraw(int(width), int(height), func(old *picture, y int, row []byte) {
		for x := range len(row) / 4 {
			across, down := float64(x)+left, float64(y)+top
			*(*pixel)(row[4*x:]) = old.between(across*cos+down*sin, down*cos-across*sin, behind)
		}
	})
}

// between mixes the four pixels around a point. libvips premultiplies the background only for that.
func (p *picture) between(x, y float64, outside pixel) pixel {
	left, top := int(math.Floor(x)), int(math.Floor(y))
	if left < -1 || top < -1 || left >= p.width || top >= p.height {
		return outside
	}
	premultiply(&outside)
	var sum color
	for n := range 4 {
		atX, atY, c := left+n%2, top+n/2, &outside
		if atX >= 0 && atY >= 0 && atX < p.width && atY < p.height {
			c = p.at(atX, atY)
		}
		weight := (1 - math.Abs(x-float64(atX))) * (1 - math.Abs(y-float64(atY)))
		for channel, v := range c {
			sum[channel] += weight * float64(v)
		}
	}
	return pixel{byte(sum[0] + 0.5), byte(sum[1] + 0.5), byte(sum[2] + 0.5), byte(sum[3] + 0.5)}
}

// admit returns a background as a pixel of the picture, which gets an alpha channel if it needs
// one.
func (p *picture) admit(background color) pixel {
	if p.isGrey {
		grey := 0.2126*background[0] + 0.7152*background[1] + 0.0722*background[2]
		background = color{grey, grey, grey, background[3]}
	}
	c := background.pixel()
	if p.premultiplied && !p.isGrey { // as in sharp
		premultiply(&c)
	}
	p.hasAlpha = p.hasAlpha || c[3] < opaque
	return c
}

// extract cuts an area out.
func (p *picture) extract(left, top, width, height int) {
	if left < 0 || top < 0 || width < 1 || height < 1 || left+width > p.width || top+height > p.height {
		fail("extract_area: bad extract area")
	}
	p.pix, p.width, p.height = p.pix[top*p.stride+4*left:], width, height
}

// edges has the ways to extend a picture. Each returns the pixel that stands in for a place beyond
// the edge of a row or a column.
var edges = map[string]func(at, length int) int{
	"copy":   func(at, length int) int { return min(max(at, 0), length-1) },
	"repeat": wrap,
	"mirror": func(at, length int) int { return min(wrap(at, 2*length), wrap(-at-1, 2*length)) },
}

func wrap(at, length int) int { return (at%length + length) % length }

// embed puts the picture on a larger one. The rest gets a background, or is filled by one of
// [edges].
func (p *picture) embed(at, size image.Point, with string, background color) {
	edge := edges[with]
	if edge != nil {
		p.redraw(size.X, size.Y, func(old *picture, y int, row []byte) {
			from := edge(y-at.Y, old.height)
			for x := range size.X {
				*(*pixel)(row[4*x:]) = *old.at(edge(x-at.X, old.width), from)
			}
		})
		return
	}
	behind := p.admit(background)
	shown := image.Rect(0, 0, p.width, p.height).Add(at).Intersect(image.Rectangle{Max: size})
	p.redraw(size.X, size.Y, func(old *picture, y int, row []byte) {
		paint(row, behind)
		if y >= shown.Min.Y && y < shown.Max.Y {
			copy(row[4*shown.Min.X:], old.row(y - at.Y)[4*(shown.Min.X-at.X):])
		}
	})
}

// gravity is one of sharp's numbers for the center, the sides and the corners.
type gravity uint8

// halves has the halves of the spare room that are to the left of a picture, and above it.
var halves = [...]image.Point{{1, 1}, {1, 0}, {2, 1}, {1, 2}, {0, 1}, {2, 0}, {2, 2}, {0, 2}, {0, 0}}

func (g gravity) halves() image.Point {
	if int(g) >= len(halves) {
		refuse("the positions entropy and attention of resize(): use a side, a corner or the center")
	}
	return halves[g]
}

// place returns where a picture begins in some spare room. An odd pixel is left after it.
func (g gravity) place(spare image.Point) image.Point {
	return image.Pt(spare.X*g.halves().X/2, spare.Y*g.halves().Y/2)
}

// cut is like place, but leaves the odd pixel before the picture.
func (g gravity) cut(spare image.Point) image.Point {
	return image.Pt((spare.X*g.halves().X+1)/2, (spare.Y*g.halves().Y+1)/2)
}

func (p *picture) size() image.Point { return image.Pt(p.width, p.height) }
