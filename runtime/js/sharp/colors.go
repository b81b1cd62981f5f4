package sharp

import (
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
