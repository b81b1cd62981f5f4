package sharp

import (
	"cmp"
	"encoding/json"
	"image"
	"math"
	"path"
	"strings"

	"github.com/kovidgoyal/imaging/prism/meta/icc"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// pipeline makes one picture from an input. sharp has a fixed order of steps, whatever the order of
// the calls was.
type pipeline struct {
	*options

	header  *header
	picture *picture
	// pending is what the picture still needs to stand upright, and isTurned says that the user's own
	// turns are done.
	pending  orientation
	isTurned bool
}

// info describes the result.
type info struct {
	Format        string `json:"format"`
	Width         int    `json:"width"`
	Height        int    `json:"height"`
	Channels      int    `json:"channels"`
	Depth         string `json:"depth,omitempty"`
	Premultiplied bool   `json:"premultiplied"`
	HasAlpha      bool   `json:"hasAlpha"`
	Size          int    `json:"size"`
}

// runPipeline returns the bytes of the result, and its info as JSON.
func runPipeline(j *job, o *options) (any, error) {
	l := &pipeline{options: o, header: o.Input.readHeader(j.yield)}
	format := l.format()
	if o.Input.AutoOrient {
		l.pending = orientations[l.header.Orientation]
	}
	l.load(j)
	l.prepareColors()
	l.reshape()
	premultiplied := l.picture.premultiplied
	l.finishColors()
	p := l.picture
	if format == "raw" && (o.Greyscale || p.isGrey) {
		p.isGrey, p.hasAlpha = true, false
	}
	result := encoders[format](p, o, l.attachments())
	described := info{format, p.width, p.height, p.channels(), "", premultiplied, p.hasAlpha, len(result)}
	if format == "raw" {
		described.Depth = "uchar"
	}
	text, err := json.Marshal(described)
	return []any{result, native.JSON(text)}, err
}

var encoders = map[string]func(*picture, *options, attachments) []byte{
	"jpeg": encodeJPEG, "png": encodePNG, "webp": encodeWebP,
	"raw": func(p *picture, _ *options, _ attachments) []byte { return p.samples() },
}

// suffixes has the formats that the name of a file chooses.
var suffixes = map[string]string{
	".jpg": "jpeg", ".jpeg": "jpeg", ".png": "png", ".webp": "webp", ".gif": "gif", ".tif": "tiff", ".tiff": "tiff",
	".avif": "heif", ".heic": "heif", ".heif": "heif", ".jp2": "jp2", ".jpx": "jp2", ".j2k": "jp2", ".j2c": "jp2", ".jxl": "jxl",
	".dzi": "dz", ".zip": "dz", ".szi": "dz", ".v": "v", ".vips": "v",
}

func (l *pipeline) format() string {
	format := l.FormatOut
	if format == "input" {
		format = cmp.Or(suffixes[strings.ToLower(path.Ext(l.FileOut))], l.header.Format)
	}
	switch {
	case format == "raw" && l.FileOut != "":
		fail("Unsupported output format %s", l.FileOut)
	case encoders[format] == nil:
		refuse("writing " + strings.Replace(strings.ToUpper(format), "HEIF", "AVIF or HEIF", 1) + ": call jpeg(), png() or webp()")
	}
	return format
}

// orientation is a turn in degrees, and then a flop.
type orientation struct {
	degrees int
	flop    bool
}

// orientations are those of EXIF, by their numbers.
var orientations = [...]orientation{2: {0, true}, {180, false}, {180, true}, {90, true}, {90, false}, {270, true}, {270, false}}

func (o orientation) apply(p *picture) {
	p.turn(o.degrees)
	p.mirror(false, o.flop)
}

func (o orientation) swapsSides() bool { return o.degrees%180 != 0 }

// load takes the steps that precede resizing. Without any, the picture shrinks while it is loaded.
func (l *pipeline) load(j *job) {
	turns := l.RotateBefore && (l.Angle%360 != 0 || l.Flip || l.Flop || l.RotationAngle != 0)
	orients := (turns || l.OrientBefore) && l.pending != orientation{}
	cuts := l.TopOffsetPre != -1
	if !turns && !orients && !cuts {
		l.loadShrunk(j)
		return
	}
	l.picture = l.Input.load(j, l.header, 1)
	if orients {
		l.pending.apply(l.picture)
		l.pending = orientation{}
	}
	if turns {
		l.turn()
		l.rotate()
		l.isTurned = true
	}
	if cuts {
		l.picture.extract(int(l.LeftOffsetPre), int(l.TopOffsetPre), int(l.WidthPre), int(l.HeightPre))
	}
}

// loadShrunk shrinks as the decoders of libvips do. The size in between decides how the last one is
// rounded.
func (l *pipeline) loadShrunk(j *job) {
	h := l.header
	shrink := min(l.shrinkFor(h.Width, h.Height, l.pending.swapsSides()))
	by := 1
	if h.Format == "jpeg" {
		by = jpegShrink(shrink, l.FastShrinkOnLoad)
	}
	p := l.Input.load(j, h, by)
	l.picture = p
	if h.Format != "webp" || h.hasSmallFrames || !l.FastShrinkOnLoad || shrink <= 1 {
		return
	}
	scaled := func(length int) *filter {
		return averaging(length, max(int(math.RoundToEven(float64(length)*(1/shrink))), 1))
	}
	if p.hasAlpha {
		p.premultiply()
		defer p.unpremultiply()
	}
	p.filter(scaled(p.height), scaled(p.width))
}

func jpegShrink(shrink float64, isFast bool) int {
	left := 2.0 // for the kernel
	if isFast {
		left = 1
	}
	for by := 8; by > 1; by /= 2 {
		if shrink >= float64(by)*left && int(shrink) != by {
			return by
		}
	}
	return 1
}

func (l *pipeline) turn() {
	l.picture.mirror(l.Flip, l.Flop)
	l.picture.turn(int(l.Angle))
}

func (l *pipeline) rotate() {
	if l.RotationAngle != 0 {
		l.picture.rotate(l.RotationAngle, l.RotationBackground)
	}
}

// keepsProfile reports whether the result has the colors and the profile of the input.
func (l *pipeline) keepsProfile() bool { return l.KeepMetadata&keepsICC != 0 && l.WithIccProfile == "" }

func (l *pipeline) prepareColors() {
	p := l.picture
	if len(l.header.icc) > 0 && !l.Input.IgnoreIcc && !l.keepsProfile() && l.header.Space != "grey16" {
		p.applyProfile(l.header.icc)
	}
	if l.Flatten {
		p.flatten(l.FlattenBackground)
	}
	if l.Greyscale {
		p.makeGrey()
	}
	p.hasAlpha = p.hasAlpha || len(l.overlays) > 0
}

// reshape takes the steps that move and mix pixels.
func (l *pipeline) reshape() {
	p := l.picture
	across, down := l.shrinkFor(p.width, p.height, l.pending.swapsSides())
	resizes := across != 1 || down != 1
	if p.hasAlpha && (resizes || l.BlurSigma != 0) {
		p.premultiply()
	}
	if resizes {
		p.resize(across, down, l.Kernel)
	}
	l.pending.apply(p)
	if !l.isTurned {
		l.turn()
	}
	l.fit()
	if !l.isTurned {
		l.rotate()
	}
	if l.TopOffsetPost != -1 {
		p.extract(int(l.LeftOffsetPost), int(l.TopOffsetPost), int(l.WidthPost), int(l.HeightPost))
	}
	before, after := image.Pt(int(l.ExtendLeft), int(l.ExtendTop)), image.Pt(int(l.ExtendRight), int(l.ExtendBottom))
	if before != (image.Point{}) || after != (image.Point{}) {
		p.embed(before, p.size().Add(before).Add(after), l.ExtendWith, l.ExtendBackground)
	}
	if l.BlurSigma != 0 {
		p.blur(l.BlurSigma, l.MinAmpl, l.Precision == "float")
	}
}

// fit cuts or pads a picture that has been resized.
func (l *pipeline) fit() {
	p, wanted := l.picture, l.picture.size()
	if l.Width > 0 {
		wanted.X = int(l.Width)
	}
	if l.Height > 0 {
		wanted.Y = int(l.Height)
	}
	switch {
	case wanted == p.size():
	case l.Canvas == "embed":
		position := l.Position
		if int(position) >= len(halves) { // a strategy for cutting means the center here
			position = 0
		}
		p.embed(position.place(wanted.Sub(p.size())), image.Pt(max(wanted.X, p.width), max(wanted.Y, p.height)), "", l.ResizeBackground)
	case l.Canvas == "crop":
		wanted = image.Pt(min(wanted.X, p.width), min(wanted.Y, p.height))
		start := l.Position.cut(p.size().Sub(wanted))
		p.extract(start.X, start.Y, wanted.X, wanted.Y)
	}
}

func (l *pipeline) finishColors() {
	p := l.picture
	if p.premultiplied {
		p.unpremultiply()
	}
	for _, given := range l.overlays {
		p.composite(given.decode())
	}
	if l.RemoveAlpha && p.hasAlpha {
		p.hasAlpha = false
		p.setAlpha(opaque)
	}
	if l.EnsureAlpha != -1 && !p.hasAlpha {
		p.hasAlpha = true
		p.setAlpha(level(l.EnsureAlpha * opaque))
	}
	switch l.Colourspace {
	case "srgb":
		p.isGrey = false
	case "b-w":
		p.makeGrey()
		p.isGrey = l.WithIccProfile == "" // the profile needs three channels
	default:
		refuse("the color space " + l.Colourspace + ": use srgb or b-w")
	}
}

// attachments is the metadata of a result. Each part is nil unless the options ask for it.
type attachments struct {
	exif, icc, xmp, iptc []byte
	density              float64 // in pixels per inch; 0 if it is unknown
}

func (l *pipeline) attachments() attachments {
	h := l.header
	kept := attachments{density: cmp.Or(l.WithMetadataDensity, float64(h.Density))}
	if l.KeepMetadata&keepsEXIF != 0 {
		orientation := h.Orientation
		if l.WithMetadataOrientation > 0 {
			orientation = int(l.WithMetadataOrientation)
		} else if l.Input.AutoOrient {
			orientation = 1
		}
		density := l.WithMetadataDensity
		if len(h.exif) == 0 {
			density = kept.density
		}
		kept.exif = exif(h.exif).rewritten(l.picture, orientation, density)
	}
	if l.KeepMetadata&keepsXMP != 0 {
		kept.xmp = h.xmp
	}
	if l.KeepMetadata&keepsIPTC != 0 {
		kept.iptc = h.iptc
	}
	switch {
	case l.WithIccProfile != "" && l.WithIccProfile != "srgb":
		refuse("other profiles than srgb in withIccProfile() and withMetadata()")
	case l.KeepMetadata&keepsICC == 0:
	case l.keepsProfile() && l.picture.isGrey == (h.Channels < 3):
		kept.icc = h.icc
	case !l.keepsProfile() && !l.picture.isGrey:
		kept.icc = icc.Srgb_xyz_profile_data
	}
	return kept
}
