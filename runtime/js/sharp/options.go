package sharp

import "encoding/json"

// options are those of sharp, under its names. options.ts lists them, and fills in what older
// versions call differently. Numbers have 32 bits, so that no sum or product of two overflows an
// int.
type options struct {
	Input input

	RotateBefore, OrientBefore bool // before the picture is resized or cut
	Angle                      int32
	RotationAngle              float64 // if it is no multiple of 90
	RotationBackground         color
	Flip, Flop                 bool

	// The areas to extract before and after resizing. Their top is -1 if there is none.
	LeftOffsetPre, TopOffsetPre, WidthPre, HeightPre     int32
	LeftOffsetPost, TopOffsetPost, WidthPost, HeightPost int32

	Width, Height                        int32  // -1 if the picture decides
	Canvas                               string // the fit: crop, embed, min, max or ignore_aspect
	Position                             gravity
	ResizeBackground                     color
	WithoutEnlargement, WithoutReduction bool
	Kernel                               string
	FastShrinkOnLoad                     bool

	ExtendLeft, ExtendTop, ExtendRight, ExtendBottom int32
	ExtendWith                                       string
	ExtendBackground                                 color

	Flatten           bool
	FlattenBackground color
	Greyscale         bool
	BlurSigma         float64 // -1 for a box of 3 by 3 pixels
	MinAmpl           float64
	Precision         string
	overlays          []givenOverlay
	RemoveAlpha       bool
	EnsureAlpha       float64 // -1, or the opacity from 0 to 1
	Colourspace       string

	FormatOut, FileOut      string
	KeepMetadata            int // bits, such as keepsEXIF
	WithIccProfile          string
	WithMetadataOrientation int32
	WithMetadataDensity     float64
	TimeoutSeconds          int32

	JpegQuality           uint8
	JpegProgressive       bool
	JpegOptimiseCoding    bool
	JpegChromaSubsampling string
	PngCompressionLevel   uint8
	PngBitdepth           uint8
	WebpQuality           uint8
	WebpEffort            uint8
	WebpLossless          bool
	WebpNearLossless      bool
	WebpExact             bool
}

// The bits of KeepMetadata.
const (
	keepsEXIF = 1 << iota
	keepsXMP
	keepsIPTC
	keepsICC
)

// input describes a file, raw pixels, or a picture of one color.
type input struct {
	content []byte

	File    string // empty for a buffer
	Blocked string // formats, with spaces between them
	Pages   int32  // how many frames to read; -1 for all

	LimitInputPixels, LimitInputChannels float64 // 0 for none
	AutoOrient, IgnoreIcc                bool

	RawWidth, RawHeight, RawChannels          int32
	RawPremultiplied                          bool
	CreateWidth, CreateHeight, CreateChannels int32
	CreateBackground                          color
}

// givenOverlay is an [overlay] as JSON. It is decoded when it is used, because the memory of a call
// that waits counts only as that of its arguments.
type givenOverlay struct {
	text    string
	content []byte
}

func (g givenOverlay) decode() *overlay {
	const longest = 32 << 10 // package json can't yield
	o := &overlay{Input: input{content: g.content}}
	check(json.Unmarshal([]byte(g.text[:min(len(g.text), longest)]), o))
	return o
}

// overlay is an argument of composite.
type overlay struct {
	Input         input
	Blend         string
	Gravity       gravity
	HasOffset     bool
	Left, Top     int32
	Tile          bool
	Premultiplied bool
}

// color has red, green, blue and alpha, each from 0 to 255.
type color [4]float64
