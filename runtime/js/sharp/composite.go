package sharp

import (
	"image"
	"math"
)

// blend combines a channel of an overlay with that of the picture below it. Both are premultiplied,
// and from 0 to 1. Applied to the two opacities, it gives the new opacity, unless it has an alpha.
type blend struct {
	channel func(over, below, overAlpha, belowAlpha float64) float64
	alpha   func(over, below float64) float64
	// reachesAll says that the picture also changes where the overlay is absent.
	reachesAll bool
}

// blends has the modes of Porter and Duff, and of PDF, as libvips computes them. Its atop,
// dest-atop and saturate differ from the standard if pixels are translucent.
//
//nolint:misspell // sharp has British names
var blends = map[string]blend{
	"clear":     {channel: func(_, _, _, _ float64) float64 { return 0 }, reachesAll: true},
	"source":    {channel: func(o, _, _, _ float64) float64 { return o }, reachesAll: true},
	"in":        {channel: func(o, _, _, ba float64) float64 { return o * ba }, reachesAll: true},
	"out":       {channel: func(o, _, _, ba float64) float64 { return o * (1 - ba) }, reachesAll: true},
	"dest-in":   {channel: func(_, b, oa, _ float64) float64 { return b * oa }, reachesAll: true},
	"dest-atop": {channel: behind, alpha: func(o, _ float64) float64 { return o }, reachesAll: true},
	"over":      {channel: inFront},
	"atop":      {channel: inFront, alpha: func(_, b float64) float64 { return b }},
	"dest":      {channel: func(_, b, _, _ float64) float64 { return b }},
	"dest-over": {channel: behind},
	"dest-out":  {channel: func(_, b, oa, _ float64) float64 { return b * (1 - oa) }},
	"xor":       {channel: func(o, b, oa, ba float64) float64 { return o*(1-ba) + b*(1-oa) }},
	"add":       {channel: func(o, b, _, _ float64) float64 { return o + b }, alpha: added},
	"saturate":  {channel: func(o, b, oa, ba float64) float64 { return o*min(oa, 1-ba) + b }, alpha: added},

	"multiply":     mixing(func(o, b float64) float64 { return o * b }),
	"screen":       mixing(screen),
	"overlay":      mixing(func(o, b float64) float64 { return hardLight(b, o) }),
	"darken":       mixing(math.Min),
	"lighten":      mixing(math.Max),
	"colour-dodge": mixing(dodge),
	"colour-burn":  mixing(func(o, b float64) float64 { return 1 - dodge(1-o, 1-b) }),
	"hard-light":   mixing(hardLight),
	"soft-light":   mixing(softLight),
	"difference":   mixing(func(o, b float64) float64 { return math.Abs(o - b) }),
	"exclusion":    mixing(func(o, b float64) float64 { return o + b - 2*o*b }),
}

func inFront(o, b, oa, _ float64) float64 { return o + b*(1-oa) }
func behind(o, b, _, ba float64) float64  { return b + o*(1-ba) }
func added(o, b float64) float64          { return min(o+b, 1) }
func screen(o, b float64) float64         { return o + b - o*b }

// mixing returns the blend that applies a function where both pixels are opaque.
func mixing(mix func(over, below float64) float64) blend {
	return blend{alpha: screen, channel: func(o, b, oa, ba float64) float64 { return o*(1-ba) + b*(1-oa) + oa*ba*mix(o, b) }}
}

func dodge(o, b float64) float64 {
	if o >= 1 {
		return 1
	}
	return min(b/(1-o), 1)
}

func hardLight(o, b float64) float64 {
	if o <= 0.5 {
		return 2 * o * b
	}
	return screen(2*o-1, b)
}

func softLight(o, b float64) float64 {
	switch {
	case o <= 0.5:
		return b - (1-2*o)*b*(1-b)
	case b <= 0.25:
		return b + (2*o-1)*(((16*b-12)*b+4)*b-b)
	}
	return b + (2*o-1)*(math.Sqrt(b)-b)
}

// composite puts an overlay on the picture.
func (p *picture) composite(o *overlay) {
	mode, ok := blends[o.Blend]
	if !ok {
		refuse("the blend " + o.Blend + " of composite()")
	}
	top, at := o.load(p)
	defer top.give()
	area := image.Rectangle{Max: top.size()}.Add(at)
	changed := image.Rectangle{Max: p.size()}
	if !mode.reachesAll {
		changed = changed.Intersect(area)
	}
	p.isGrey = false
	for y := changed.Min.Y; y < changed.Max.Y; y++ {
		p.job.yield()
		for x := changed.Min.X; x < changed.Max.X; x++ {
			var over pixel
			if image.Pt(x, y).In(area) {
				over = *top.at(x-at.X, y-at.Y)
			}
			if over[3] != 0 || mode.reachesAll {
				mode.apply(over, p.at(x, y))
			}
		}
	}
}

// load returns the pixels of an overlay, and their place on a picture.
func (o *overlay) load(on *picture) (*picture, image.Point) {
	h := o.Input.readHeader(on.job.yield)
	p := o.Input.load(on.job, h, 1)
	if o.Input.AutoOrient {
		orientations[h.Orientation].apply(p)
	}
	spare, offset := on.size().Sub(p.size()), image.Pt(int(o.Left), int(o.Top))
	if spare.X < 0 || spare.Y < 0 {
		fail("Image to composite must have same dimensions or smaller")
	}
	if o.Premultiplied {
		p.unpremultiply()
	}
	switch {
	case o.Tile:
		o.tile(p, on.size())
		return p, image.Point{}
	case o.HasOffset:
		return p, offset
	}
	return p, o.Gravity.cut(spare)
}

// tile repeats a picture until it has a size. A centered one has a whole tile in the middle.
func (o *overlay) tile(p *picture, size image.Point) {
	spareOf := func(length, tile, halves int) int {
		count := (length + tile - 1) / tile
		return (count|halves%2)*tile - length
	}
	spare := image.Pt(spareOf(size.X, p.width, o.Gravity.halves().X), spareOf(size.Y, p.height, o.Gravity.halves().Y))
	start := o.Gravity.cut(spare)
	if o.HasOffset {
		start = image.Pt(min(int(o.Left), spare.X), min(int(o.Top), spare.Y))
	}
	if start.X < 0 || start.Y < 0 {
		fail("extract_area: bad extract area")
	}
	p.embed(image.Point{}.Sub(start), size, "repeat", color{})
}

func (b *blend) apply(over pixel, below *pixel) {
	overAlpha, belowAlpha := float64(over[3])/opaque, float64(below[3])/opaque
	var alpha float64
	if b.alpha != nil {
		alpha = b.alpha(overAlpha, belowAlpha)
	} else {
		alpha = b.channel(overAlpha, belowAlpha, overAlpha, belowAlpha)
	}
	if alpha == 0 {
		*below = pixel{}
		return
	}
	const slack = 1e-6 // so that a level which stays the same isn't rounded down
	for n := range 3 {
		mixed := b.channel(float64(over[n])/opaque*overAlpha, float64(below[n])/opaque*belowAlpha, overAlpha, belowAlpha)
		below[n] = level(mixed/alpha*opaque + slack)
	}
	below[3] = level(alpha*opaque + slack)
}
