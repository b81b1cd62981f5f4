package sharp

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/kovidgoyal/imaging/prism/meta/icc"
)

const (
	// largestProfile limits the ICC profiles that are applied, in bytes. Those of cameras and screens
	// are at most usualProfile.
	largestProfile, usualProfile = 4 << 20, 4 << 10
	// mostPoints limits their curves. The library's time can grow with the square of the points.
	mostPoints = 4096
)

// applyProfile converts the colors to sRGB. Like sharp, it ignores a profile that is damaged, or
// that is for other channels.
func (p *picture) applyProfile(data []byte) {
	if len(data) > largestProfile || longestCurve(data, p.job.yield) > mostPoints {
		refuse("ICC profiles of more than 4 MiB, or with curves of more than 4096 points: set the option ignoreIcc")
	}
	defer p.job.take(1<<20 + 32*len(data))()
	var toSRGB *icc.Pipeline
	p.job.unbroken(len(data) <= usualProfile, func(func() error) { toSRGB = conversionOf(data, p.isGrey) })
	if toSRGB != nil {
		p.eachPixel(newColorTable(p.job, toSRGB).convert)
	}
}

// longestCurve returns the most points that anything in a profile claims which begins like a curve,
// or like a table with curves.
func longestCurve(profile []byte, yield func()) (points int) {
	for at := 0; at+12 <= len(profile); at++ {
		if at%(1<<16) == 0 {
			yield()
		}
		switch rest := profile[at:]; string(rest[:4]) {
		case "curv":
			if claimed := int(binary.BigEndian.Uint32(rest[8:])); 2*claimed <= len(rest) { // a text may have that word, too
				points = max(points, claimed)
			}
		case "mft2":
			if len(rest) >= 52 {
				points = max(points, int(binary.BigEndian.Uint16(rest[48:])), int(binary.BigEndian.Uint16(rest[50:])))
			}
		}
	}
	return points
}

// conversionOf returns nil for a profile that changes nothing, or can't be used.
func conversionOf(data []byte, isGrey bool) *icc.Pipeline {
	space, channels := icc.ColorSpaceRGB, 3
	if isGrey {
		space, channels = icc.ColorSpaceGray, 1
	}
	profile, err := icc.DecodeProfile(bytes.NewReader(data))
	if err != nil || profile.Header.DataColorSpace != space || profile.IsSRGB() {
		return nil
	}
	const clamps, mapsGamut, optimizes = false, false, true // so that a colorTable is smooth
	toSRGB, err := profile.CreateTransformerToSRGB(icc.PerceptualRenderingIntent, false, channels, clamps, mapsGamut, optimizes)
	if err != nil {
		return nil
	}
	return toSRGB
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
