package sharp

import (
	"image"
	stdcolor "image/color"
)

// adopt fills a picture with what a decoder has returned. The first frame of an animation may cover
// only a part of it.
func (p *picture) adopt(decoded image.Image, h *header, shrink int) {
	area := decoded.Bounds().Add(h.frameAt)
	area.Max = area.Min.Add(area.Size().Div(shrink))
	if !area.In(image.Rect(0, 0, p.width, p.height)) {
		fail("Input has corrupt image data: the first frame is outside of the picture")
	}
	convert := p.converterOf(decoded, h.Format, shrink)
	p.fill(func(y int, row []byte) {
		if !p.hasAlpha && area.Size() != image.Pt(p.width, p.height) {
			paint(row, pixel{3: opaque})
		}
		if y >= area.Min.Y && y < area.Max.Y {
			convert(y-area.Min.Y, row[4*area.Min.X:4*area.Max.X])
		}
	})
}

// converterOf returns a function that writes a row of a decoded image.
func (p *picture) converterOf(decoded image.Image, format string, shrink int) func(y int, row []byte) {
	plain := func(pix []byte, stride, channels, size int) func(int, []byte) {
		return func(y int, row []byte) { widen(row, pix[y*stride:], channels, size) }
	}
	size := decoded.Bounds().Size()
	switch m := decoded.(type) {
	case *image.YCbCr:
		return p.fromYCbCr(m, format, shrink)
	case *image.NYCbCrA:
		colors := p.fromYCbCr(&m.YCbCr, format, shrink)
		return func(y int, row []byte) {
			colors(y, row)
			for x, alpha := range m.A[y*m.AStride:][:size.X] {
				row[4*x+3] = alpha
			}
		}
	case *image.Gray:
		return plain(plane{m.Pix, m.Stride, size.X, size.Y}.shrink(p.job, shrink, 1), m.Stride, 1, 1)
	case *image.RGBA: // it is opaque
		return plain(plane{m.Pix, m.Stride, size.X, size.Y}.shrink(p.job, shrink, 4), m.Stride, 4, 1)
	case *image.NRGBA:
		return plain(m.Pix, m.Stride, 4, 1)
	case *image.Gray16:
		return plain(m.Pix, m.Stride, 1, 2)
	case *image.RGBA64:
		return plain(m.Pix, m.Stride, 4, 2)
	case *image.NRGBA64:
		return plain(m.Pix, m.Stride, 4, 2)
	case *image.Paletted:
		return fromPalette(m)
	}
	refuse("the colors of this picture")
	return nil
}

func fromPalette(m *image.Paletted) func(int, []byte) {
	var palette [256]pixel
	for n, entry := range m.Palette {
		c := stdcolor.NRGBAModel.Convert(entry).(stdcolor.NRGBA)
		palette[n] = pixel{c.R, c.G, c.B, c.A}
	}
	return func(y int, row []byte) {
		for x, index := range m.Pix[y*m.Stride:][:len(row)/4] {
			*(*pixel)(row[4*x:]) = palette[index]
		}
	}
}

// toRGB has the factors of BT.601 for Y, and for Cb and Cr in red, green and blue, times 65536.
// WebP uses only the levels from 16 to 235, which package image/color doesn't know.
var toRGB = map[string]struct{ black, y, redCr, greenCb, greenCr, blueCb int32 }{
	"jpeg": {0, 65536, 91881, 22554, 46802, 116130},
	"webp": {16, 76309, 104597, 25675, 53279, 132201},
}

func (p *picture) fromYCbCr(m *image.YCbCr, format string, shrink int) func(int, []byte) {
	size, step := m.Rect.Size(), chromaStep(m.SubsampleRatio)
	luma := plane{m.Y, m.YStride, size.X, size.Y}.shrink(p.job, shrink, 1)
	// As in libjpeg, the colors shrink less if they have fewer samples in both directions.
	saved := min(step.X, step.Y, shrink)
	chromaOf := func(pix []byte) func(int) []byte {
		c := plane{pix, m.CStride, (size.X + step.X - 1) / step.X, (size.Y + step.Y - 1) / step.Y}
		by := shrink / saved
		c.shrink(p.job, by, 1)
		c.width, c.height = (c.width+by-1)/by, (c.height+by-1)/by
		return c.stretch(step.Div(saved), shrink < 8)
	}
	blues, reds, k := chromaOf(m.Cb), chromaOf(m.Cr), toRGB[format]
	return func(y int, row []byte) {
		blue, red := blues(y), reds(y)
		for x, l := range luma[y*m.YStride:][:len(row)/4] {
			light, cb, cr := (int32(l)-k.black)*k.y+1<<15, int32(blue[x])-128, int32(red[x])-128
			*(*pixel)(row[4*x:]) = pixel{
				clip((light + k.redCr*cr) >> 16), clip((light - k.greenCb*cb - k.greenCr*cr) >> 16),
				clip((light + k.blueCb*cb) >> 16), opaque,
			}
		}
	}
}

// chromaStep returns how many pixels share a sample of color.
func chromaStep(ratio image.YCbCrSubsampleRatio) image.Point {
	return map[image.YCbCrSubsampleRatio]image.Point{
		image.YCbCrSubsampleRatio444: {1, 1}, image.YCbCrSubsampleRatio422: {2, 1}, image.YCbCrSubsampleRatio420: {2, 2},
		image.YCbCrSubsampleRatio440: {1, 2}, image.YCbCrSubsampleRatio411: {4, 1}, image.YCbCrSubsampleRatio410: {4, 2},
	}[ratio]
}

// plane holds the samples of a decoder.
type plane struct {
	pix                   []byte
	stride, width, height int
}

// shrink averages squares of samples in place, and returns the memory. The stride stays.
func (p plane) shrink(j *job, by, channels int) []byte {
	if by == 1 {
		return p.pix
	}
	sums := make([]uint16, p.width*channels)
	for top := 0; top < p.height; top += by {
		j.yield()
		clear(sums)
		rows := min(by, p.height-top)
		for y := range rows {
			for x, v := range p.pix[(top+y)*p.stride:][:len(sums)] {
				sums[x] += uint16(v)
			}
		}
		to := p.pix[top/by*p.stride:]
		for x, left := 0, 0; left < p.width; x, left = x+1, left+by {
			columns := min(by, p.width-left)
			count := uint32(rows * columns)
			for c := range channels {
				sum := count / 2
				for n := range columns {
					sum += uint32(sums[(left+n)*channels+c])
				}
				to[x*channels+c] = byte(sum / count)
			}
		}
	}
	return p.pix
}

// stretch returns a function for the rows of the plane at a multiple of its size. If smooth is set,
// a doubled sample has a quarter of its nearest neighbor, as in libjpeg and libwebp.
func (p plane) stretch(by image.Point, smooth bool) func(y int) []byte {
	if by == image.Pt(1, 1) {
		return func(y int) []byte { return p.pix[y*p.stride:] }
	}
	smooth = smooth && by.X <= 2
	neighbor := func(at, by, count int) int {
		if by != 2 || !smooth {
			return at / by
		}
		return min(max(at/2+at%2*2-1, 0), count-1)
	}
	columns := make([][2]int32, p.width*by.X)
	for x := range columns {
		columns[x] = [2]int32{int32(x / by.X), int32(neighbor(x, by.X, p.width))}
	}
	mixed, row := make([]uint16, p.width), make([]byte, len(columns))
	return func(y int) []byte {
		near, far := p.pix[y/by.Y*p.stride:][:p.width], p.pix[neighbor(y, by.Y, p.height)*p.stride:][:p.width]
		for x := range mixed {
			mixed[x] = 3*uint16(near[x]) + uint16(far[x])
		}
		for x, from := range columns {
			row[x] = byte((3*mixed[from[0]] + mixed[from[1]] + 8) >> 4)
		}
		return row
	}
}
