package sharp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"io"
	"iter"
	"slices"

	vpx "github.com/gen2brain/vpx/webp"
	"golang.org/x/image/webp"
)

// The flags of the chunk VP8X, which begins a file that has more than one opaque frame.
const (
	webpHasXMP = 4 << iota
	webpHasEXIF
	webpHasAlpha
	webpHasICC
)

// webpStart, webpCanvas and webpFrameStart are lengths: of the file's header, of VP8X, and of the
// numbers in ANMF.
const webpStart, webpCanvas, webpFrameStart = 12, 10, 16

func readWebPHeader(h *header, content []byte, yield func()) error {
	config, err := webp.DecodeConfig(&pausing{content, func() error { yield(); return nil }})
	if err != nil {
		return err
	}
	h.Width, h.Height, h.Channels = config.Width, config.Height, 3
	frame, size := content[webpStart:], image.Pt(h.Width, h.Height)
	for name, data := range webpChunks(content[webpStart:], yield) {
		switch {
		case name == "ANMF" && len(data) >= webpFrameStart:
			own := image.Pt(uint24(data[6:])+1, uint24(data[9:])+1)
			if own != image.Pt(h.Width, h.Height) {
				h.hasSmallFrames, h.Channels = true, 4
			}
			if h.Delay == nil {
				frame, size = data[webpFrameStart:], own
				h.frameAt = image.Pt(2*uint24(data), 2*uint24(data[3:]))
			}
			h.Delay = append(h.Delay, uint24(data[12:]))
		default:
			h.readWebPChunk(name, data)
		}
		if h.Pages = len(h.Delay); h.Pages > mostFrames {
			return fmt.Errorf("the WebP has more than %d frames", mostFrames)
		}
	}
	if size.X > h.Width || size.Y > h.Height {
		return errors.New("the first frame of the WebP is larger than the picture")
	}
	const bytesPerPixel = 8 // a lossless picture with a palette is copied
	tables := huffmanBytes(frame, size, yield)
	h.decoderBytes = bytesPerPixel*(size.X+16)*(size.Y+16) + 2*len(frame) + tables
	h.decode = func(j *job) (image.Image, error) {
		// The frame gets a file of its own, because the decoder knows no animations. It checks the size.
		pixels, flags := pixelChunks(frame, j.yield)
		return j.decodeUnbroken(size.X*size.Y <= 4*fewPixels && tables <= 8<<20, webp.Decode, webpFile(flags, size, pixels))
	}
	return nil
}

// huffmanBytes returns how much memory the codes in the lossless parts of a frame may take. Only
// decoding tells the number of their groups.
func huffmanBytes(frame []byte, size image.Point, yield func()) int {
	const mostGroups, leastPerGroup, bytesPerGroup, tile = 2600, 30, 55 << 10, 4
	length := 0
	for name, data := range webpChunks(frame, yield) {
		if name == "ALPH" || name == "VP8L" {
			length += len(data)
		}
	}
	return bytesPerGroup * min(mostGroups, length/leastPerGroup, (size.X/tile+1)*(size.Y/tile+1))
}

func (h *header) readWebPChunk(name string, data []byte) {
	switch {
	case name == "VP8X" && len(data) > 0 && data[0]&webpHasAlpha != 0, name == "VP8L" && len(data) > 4 && data[4]&0x10 != 0:
		h.Channels = 4
	case name == "ANIM" && len(data) >= 6:
		h.Loop = new(int(binary.LittleEndian.Uint16(data[4:])))
	case name == "ICCP":
		h.icc = data
	case name == "EXIF":
		h.exif = data
	case name == "XMP ":
		h.xmp = data
	}
}

// webpChunks yields the names and the data of chunks. The last one may be cut.
func webpChunks(rest []byte, yield func()) iter.Seq2[string, []byte] {
	return func(next func(string, []byte) bool) {
		for len(rest) >= 8 {
			yield()
			end := min(8+int(binary.LittleEndian.Uint32(rest[4:])), len(rest))
			if !next(string(rest[:4]), rest[8:end]) {
				return
			}
			rest = rest[min(end+end%2, len(rest)):]
		}
	}
}

func uint24(b []byte) int { return int(b[0]) | int(b[1])<<8 | int(b[2])<<16 }

// pixelChunks returns the chunks that have the pixels of a frame, and the flags that they need.
func pixelChunks(frame []byte, yield func()) (chunks []byte, flags byte) {
	for name, data := range webpChunks(frame, yield) {
		switch name {
		case "ALPH":
			chunks, flags = webpChunk(name, data), webpHasAlpha
		case "VP8 ", "VP8L":
			return append(chunks, webpChunk(name, data)...), flags
		}
	}
	return chunks, flags
}

// webpChunk returns nothing for nil.
func webpChunk(name string, data []byte) []byte {
	if data == nil {
		return nil
	}
	return slices.Concat(binary.LittleEndian.AppendUint32([]byte(name), uint32(len(data))), data, make([]byte, len(data)%2))
}

func webpFile(flags byte, size image.Point, chunks ...[]byte) []byte {
	canvas := make([]byte, webpCanvas+1)
	canvas[0] = flags
	binary.LittleEndian.PutUint32(canvas[4:], uint32(size.X-1))
	binary.LittleEndian.PutUint32(canvas[7:], uint32(size.Y-1))
	return webpChunk("RIFF", slices.Concat([]byte("WEBP"), webpChunk("VP8X", canvas[:webpCanvas]), bytes.Join(chunks, nil)))
}

func encodeWebP(p *picture, o *options, kept attachments) []byte {
	const longest, slowestMethod = 16383, 4 // the methods above it take several times as long, and can't be stopped
	if p.width > longest || p.height > longest {
		fail("Processed image is too large for the WebP format")
	}
	settings := vpx.EncodeOptions{
		Quality: int(min(o.WebpQuality, 100)), Method: int(min(o.WebpEffort, slowestMethod)), Threads: 1,
		Lossless: o.WebpLossless || o.WebpNearLossless, Exact: o.WebpExact,
	}
	bytesPerPixel, megapixels, isOpaque := 12, 64, p.image().Opaque() // so that it ends within about 10 s
	if settings.Lossless || !isOpaque {                               // an alpha channel is always lossless
		bytesPerPixel, megapixels = 72, 16
	}
	if p.width*p.height > megapixels*1e6 {
		refuse(fmt.Sprintf("writing such a WebP with more than %d megapixels", megapixels))
	}
	p.job.take(bytesPerPixel * (p.width + 16) * (p.height + 16))
	file := p.job.encodeUnbroken(p.width*p.height <= fewPixels, func(to io.Writer) error {
		return vpx.Encode(to, p.image(), settings)
	})
	if kept.icc == nil && kept.exif == nil && kept.xmp == nil {
		return file
	}
	pixels, flags := pixelChunks(file[webpStart:], p.job.yield)
	for flag, has := range map[byte]bool{
		webpHasICC: kept.icc != nil, webpHasEXIF: kept.exif != nil, webpHasXMP: kept.xmp != nil, webpHasAlpha: !isOpaque,
	} {
		if has {
			flags |= flag
		}
	}
	return webpFile(flags, image.Pt(p.width, p.height),
		webpChunk("ICCP", kept.icc), pixels, webpChunk("EXIF", kept.exif), webpChunk("XMP ", kept.xmp))
}
