package sharp

import (
	"cmp"
	"image"
	"regexp"
	"slices"
	"strings"
)

// header is the result of metadata.
type header struct {
	Format            string `json:"format"`
	Width             int    `json:"width"`
	Height            int    `json:"height"`
	Space             string `json:"space"`
	Channels          int    `json:"channels"`
	Depth             string `json:"depth"`
	Density           int    `json:"density,omitempty"` // in pixels per inch
	ResolutionUnit    string `json:"resolutionUnit,omitempty"`
	ChromaSubsampling string `json:"chromaSubsampling,omitempty"`
	IsProgressive     bool   `json:"isProgressive"`
	IsPalette         bool   `json:"isPalette"`
	BitsPerSample     int    `json:"bitsPerSample,omitempty"`
	Pages             int    `json:"pages,omitempty"`
	Loop              *int   `json:"loop,omitempty"`
	Delay             []int  `json:"delay,omitempty"` // of each frame, in milliseconds
	HasAlpha          bool   `json:"hasAlpha"`
	Orientation       int    `json:"orientation,omitempty"`

	exif, icc, xmp, iptc []byte
	comments             []any // alternating keywords and texts, as bytes

	// decode returns the first frame, which needs up to decoderBytes. Raw pixels have no decode.
	decode       func(*job) (image.Image, error)
	decoderBytes int
	isRGB        bool // a JPEG has no planes of YCbCr

	// The frames of an animated WebP may be smaller than the picture. The first one is at frameAt.
	hasSmallFrames bool
	frameAt        image.Point
}

// formats has the signatures of the formats. Those without a function get a clear refusal.
var formats = []struct {
	name       string
	signature  *regexp.Regexp // for ASCII, with a question mark for each other byte
	readHeader func(h *header, content []byte, yield func()) error
}{
	{"png", regexp.MustCompile(`^\?PNG\r\n`), readPNGHeader},
	{"gif", regexp.MustCompile(`^GIF8`), readGIFHeader},
	{"webp", regexp.MustCompile(`(?s)^RIFF....WEBP`), readWebPHeader},
	{"AVIF or HEIF", regexp.MustCompile(`(?s)^....ftyp(avi|he|m[is]f1)`), nil},
	{"TIFF", regexp.MustCompile(`^(II\*\x00|MM\x00\*)`), nil},
	{"SVG", regexp.MustCompile(`<svg\b`), nil},
}

const (
	// longestSide limits the width and the height of a picture, in pixels.
	longestSide = 100_000
	// usualDensity is that of a JPEG or a PNG which names none.
	usualDensity = 72
	// mostFrames limits the frames of an animation.
	mostFrames = 100_000
)

// readHeader reads all but the pixels. yield must not return if the work is over.
func (in *input) readHeader(yield func()) *header {
	h := &header{
		Format: "raw", Depth: "uchar",
		Width: int(cmp.Or(in.RawWidth, in.CreateWidth)), Height: int(cmp.Or(in.RawHeight, in.CreateHeight)),
	}
	if h.Channels = int(cmp.Or(in.RawChannels, in.CreateChannels)); h.Channels == 0 {
		in.readFileHeader(h, yield)
	}
	if h.Width < 1 || h.Height < 1 || h.Channels < 1 || h.Channels > 4 {
		fail("Input %s has corrupt header: %d by %d pixels with %d channels", in.kind(), h.Width, h.Height, h.Channels)
	}
	if in.LimitInputPixels > 0 && float64(h.Width*h.Height) > in.LimitInputPixels {
		fail("Input image exceeds pixel limit")
	}
	if in.LimitInputChannels > 0 && float64(h.Channels) > in.LimitInputChannels {
		fail("Input image exceeds channel limit")
	}
	if h.Space == "" {
		h.Space, h.HasAlpha = spaceOf(h.Channels, h.Depth), h.Channels%2 == 0
	}
	return h
}

func (in *input) readFileHeader(h *header, yield func()) {
	name, read := formatOf(in.content)
	switch {
	case name == "" || strings.Contains(in.Blocked, name):
		fail("Input %s contains unsupported image format", in.kind())
	case read == nil:
		fail("Input %s contains unsupported image format: wasmatrix's sharp reads JPEG, PNG, WebP and GIF, but not %s", in.kind(), name)
	}
	h.Format = name
	if err := read(h, in.content, yield); err != nil {
		fail("Input %s has corrupt header: %w", in.kind(), err)
	}
	exif(h.exif).describe(h)
}

func formatOf(content []byte) (name string, readHeader func(*header, []byte, func()) error) {
	start := slices.Clone(content[:min(len(content), 1024)])
	if strings.HasPrefix(string(start), "\xff\xd8") {
		return "jpeg", readJPEGHeader
	}
	for n, b := range start {
		if b >= 0x80 {
			start[n] = '?'
		}
	}
	for _, f := range formats {
		if f.signature.Match(start) {
			return f.name, f.readHeader
		}
	}
	return "", nil
}

func (in *input) kind() string {
	if in.File != "" {
		return "file"
	}
	return "buffer"
}

func spaceOf(channels int, depth string) string {
	switch deep := depth == "ushort"; {
	case channels < 3 && deep:
		return "grey16"
	case channels < 3:
		return "b-w"
	case deep:
		return "rgb16"
	}
	return "srgb"
}

// load returns the pixels. A JPEG may shrink by 2, 4 or 8 meanwhile, which saves most of the
// memory.
func (in *input) load(j *job, h *header, shrink int) *picture {
	switch {
	case h.Space == "cmyk":
		refuse("the colors of CMYK: convert the picture to RGB")
	case h.Pages > 1 && (in.Pages < 0 || in.Pages > 1):
		refuse("animations: leave out the options animated and pages to get the first frame")
	}
	checkSize(h.Width, h.Height)
	defer j.take(h.decoderBytes)()
	p := &picture{job: j, isGrey: h.Channels < 3, hasAlpha: h.HasAlpha}
	p.reserve(h.Width/shrink, h.Height/shrink)
	if h.decode == nil {
		in.fill(p, h.Channels)
		return p
	}
	decoded, err := h.decode(j)
	if err != nil {
		fail("Input %s has corrupt image data: %w", in.kind(), err)
	}
	p.adopt(decoded, h, shrink)
	return p
}

// fill sets the pixels of a raw or created input.
func (in *input) fill(p *picture, channels int) {
	if in.RawChannels == 0 {
		background := in.CreateBackground.pixel()
		if !p.hasAlpha {
			background[3] = opaque
		}
		p.fill(func(_ int, row []byte) { paint(row, background) })
		return
	}
	if size := p.width * p.height * channels; len(in.content) < size {
		fail("VipsImage: memory area too small --- should be %d bytes, you passed %d", size, len(in.content))
	}
	p.fill(func(y int, row []byte) { widen(row, in.content[y*p.width*channels:], channels, 1) })
	if in.RawPremultiplied && p.hasAlpha {
		p.unpremultiply()
	}
}
