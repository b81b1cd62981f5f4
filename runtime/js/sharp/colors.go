package sharp

import (
	"bytes"
	"math"
	"sync"

	"github.com/kovidgoyal/imaging/prism/meta/icc"
)

// flatten puts the picture on an opaque background.
func (p *picture) flatten(background color) {
	if !p.hasAlpha {
		return
	}
	behind := background.pixel()
	if p.isGrey { // as in libvips
		behind[1], behind[2] = behind[0], behind[0]
	}
	p.hasAlpha = false
	p.eachPixel(func(c *pixel) {
		for n := range 3 {
			c[n] = byte((uint32(c[n])*uint32(c[3]) + uint32(behind[n])*uint32(opaque-c[3])) / opaque)
		}
		c[3] = opaque
	})
}

// setAlpha gives all pixels one opacity.
func (p *picture) setAlpha(alpha byte) { p.eachPixel(func(c *pixel) { c[3] = alpha }) }

// premultiply keeps the colors of transparent pixels out of their neighbors when they are mixed.
func (p *picture) premultiply() {
	p.premultiplied = true
	p.eachPixel(premultiply)
}

func premultiply(c *pixel) {
	if c[3] == opaque {
		return
	}
	for n := range 3 {
		c[n] = byte(uint32(c[n]) * uint32(c[3]) / opaque)
	}
}

func (p *picture) unpremultiply() {
	p.premultiplied = false
	p.eachPixel(func(c *pixel) {
		switch c[3] {
		case opaque:
		case 0:
			*c = pixel{}
		default:
			for n := range 3 {
				c[n] = clip(int32(c[n]) * opaque / int32(c[3]))
			}
		}
	})
}

// lightSteps is the precision of linear light.
const lightSteps = 1 << 14

// gamma converts the levels of sRGB to linear light, and back.
var gamma = sync.OnceValues(func() (light *[256]float32, levels *[lightSteps + 1]byte) {
	light, levels = new([256]float32), new([lightSteps + 1]byte)
	for n := range light {
		light[n] = float32(icc.SRGBCurve().Transform(float64(n)/255) * lightSteps)
	}
	for n := range levels {
		levels[n] = level(icc.SRGBCurve().InverseTransform(float64(n)/lightSteps)*255 + 0.5)
	}
	return light, levels
})

// makeGrey keeps the luminance of each pixel.
func (p *picture) makeGrey() {
	if p.isGrey {
		return
	}
	p.isGrey = true
	light, levels := gamma()
	p.eachPixel(func(c *pixel) {
		grey := levels[int(0.2126*light[c[0]]+0.7152*light[c[1]]+0.0722*light[c[2]]+0.5)]
		c[0], c[1], c[2] = grey, grey, grey
	})
}

// largestProfile limits the ICC profiles that are applied, in bytes. Those of cameras and screens
// have a few KiB.
const largestProfile = 4 << 20

// applyProfile converts the colors to sRGB. Like sharp, it ignores a profile that is damaged, or that
// is for other channels.
func (p *picture) applyProfile(data []byte) {
	if len(data) > largestProfile {
		refuse("ICC profiles of more than 4 MiB: set the option ignoreIcc")
	}
	defer p.job.take(1<<20 + 32*len(data))()
	profile, err := icc.DecodeProfile(bytes.NewReader(data))
	space, channels := icc.ColorSpaceRGB, 3
	if p.isGrey {
		space, channels = icc.ColorSpaceGray, 1
	}
	if err != nil || profile.Header.DataColorSpace != space || profile.IsSRGB() {
		return
	}
	const clamps, mapsGamut, optimizes = false, false, true // so that the table below is smooth
	toSRGB, err := profile.CreateTransformerToSRGB(icc.PerceptualRenderingIntent, false, channels, clamps, mapsGamut, optimizes)
	if err != nil {
		return
	}
	p.eachPixel(newColorTable(p.job, toSRGB).convert)
}

// colorTable has the results of a profile for a grid of colors. The profile itself takes about ten
// times as long for a pixel.
type colorTable [gridSize * gridSize * gridSize][3]float32

// gridStep is the distance of two colors in the grid, in levels.
const gridStep, gridSize = 8, 256/gridStep + 1

func newColorTable(j *job, toSRGB *icc.Pipeline) *colorTable {
	table := new(colorTable)
	at := func(n int) float64 { return math.Min(float64(n%gridSize*gridStep)/255, 1) }
	for n := range table {
		j.yield()
		r, g, b := toSRGB.Transform(at(n/gridSize/gridSize), at(n/gridSize), at(n))
		table[n] = [3]float32{float32(r*255 + 0.5), float32(g*255 + 0.5), float32(b*255 + 0.5)}
	}
	return table
}

// convert interpolates between the four corners of the tetrahedron around a color.
func (t *colorTable) convert(c *pixel) {
	type axis struct{ stride, beyond int }
	axes := [3]axis{{stride: gridSize * gridSize}, {stride: gridSize}, {stride: 1}}
	at := 0
	for n := range axes {
		stretched := int(c[n]) + int(c[n])/255 // the last color of the grid is 255, not 256
		cell := min(stretched/gridStep, gridSize-2)
		at, axes[n].beyond = at+cell*axes[n].stride, stretched-cell*gridStep
	}
	for _, n := range [...]int{0, 1, 0} {
		if axes[n].beyond < axes[n+1].beyond {
			axes[n], axes[n+1] = axes[n+1], axes[n]
		}
	}
	r, g, b := t[at][0], t[at][1], t[at][2]
	for _, a := range axes {
		from, to, share := &t[at], &t[at+a.stride], float32(a.beyond)/gridStep
		r, g, b, at = r+share*(to[0]-from[0]), g+share*(to[1]-from[1]), b+share*(to[2]-from[2]), at+a.stride
	}
	c[0], c[1], c[2] = clip(int32(r)), clip(int32(g)), clip(int32(b))
}
