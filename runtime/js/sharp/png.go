package sharp

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"image"
	"image/png"
	"io"
	"math"
	"slices"
)

const (
	// pngSignature and pngStart are lengths. The start ends with the chunk IHDR.
	pngSignature, pngStart = 8, 33
	xmpKeyword             = "XML:com.adobe.xmp"
	mostComments           = 1000
	mostInflated           = 2 << 20 // bytes of all compressed texts and profiles
	inchesPerMeter         = 1 / 0.0254
)

func readPNGHeader(h *header, content []byte, yield func()) error {
	config, err := png.DecodeConfig(&pausing{content, func() error { yield(); return nil }})
	if err != nil {
		return err
	}
	if string(content[12:16]) != "IHDR" {
		return errors.New("the PNG doesn't begin with its size")
	}
	bits, colorType := int(content[24]), content[25]
	h.Width, h.Height, h.BitsPerSample, h.Density = config.Width, config.Height, bits, usualDensity
	h.IsPalette, h.IsProgressive = colorType == 3, content[28] != 0
	h.Channels = map[byte]int{0: 1, 2: 3, 3: 3, 4: 2, 6: 4}[colorType]
	if bits == 16 {
		h.Depth = "ushort"
	}
	texts := &inflater{left: mostInflated, yield: yield}
	for rest := content[pngSignature:]; len(rest) >= 12 && string(rest[4:8]) != "IEND"; {
		yield()
		length := int(binary.BigEndian.Uint32(rest))
		if length > len(rest)-12 {
			break // the decoder reports that
		}
		if err := h.readPNGChunk(string(rest[4:8]), rest[8:8+length], texts); err != nil {
			return err
		}
		rest = rest[12+length:]
	}
	bytesPerPixel := max(bits/8, 1)
	if h.Channels > 1 && !h.IsPalette {
		bytesPerPixel *= 4
	}
	if h.IsProgressive { // each pass has an image of its own
		bytesPerPixel *= 2
	}
	h.decoderBytes = min(h.Width, longestSide) * min(h.Height, longestSide) * bytesPerPixel
	h.decode = func(j *job) (image.Image, error) { return png.Decode(j.yielding(content)) }
	return nil
}

func (h *header) readPNGChunk(name string, data []byte, texts *inflater) (err error) {
	keyword, rest, _ := bytes.Cut(data[:len(data):len(data)], []byte{0})
	var text []byte
	switch {
	case name == "tRNS":
		h.Channels += h.Channels % 2
	case name == "pHYs" && len(data) == 9 && data[8] == 1:
		h.setDensity(float64(binary.BigEndian.Uint32(data))/inchesPerMeter, false)
		h.ResolutionUnit = ""
	case name == "eXIf":
		h.exif = data
	case name == "iCCP" && len(rest) > 0:
		h.icc, err = texts.read(rest[1:], true)
	case name == "tEXt":
		text = rest
	case name == "zTXt" && len(rest) > 0:
		text, err = texts.read(rest[1:], true)
	case name == "iTXt" && len(rest) > 2:
		if fields := bytes.SplitN(rest[2:], []byte{0}, 3); len(fields) == 3 { // after a language and a translation
			text, err = texts.read(fields[2], rest[0] == 1)
		}
	}
	if string(keyword) == xmpKeyword {
		h.xmp = text
	} else if text != nil && len(h.comments) < 2*mostComments {
		h.comments = append(h.comments, keyword, text)
	}
	return err
}

// inflater limits the sum of the compressed texts and profiles in a file.
type inflater struct {
	left  int // bytes
	yield func()
}

// read returns nil for damaged data, which libpng skips, too.
func (i *inflater) read(data []byte, isCompressed bool) ([]byte, error) {
	if !isCompressed {
		return data, nil
	}
	data, damage := i.inflate(data)
	if i.left -= len(data); i.left < 0 {
		return nil, fmt.Errorf("the compressed texts and profiles of the PNG have more than %d MiB", mostInflated>>20)
	}
	if damage != nil {
		data = nil
	}
	return data, nil
}

func (i *inflater) inflate(data []byte) ([]byte, error) {
	from, err := zlib.NewReader(&pausing{data, func() error { i.yield(); return nil }})
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(from, int64(i.left)+1))
}

// withAlpha makes the encoder keep an alpha channel in which all pixels are opaque.
type withAlpha struct{ *image.NRGBA }

// Opaque is what the encoder asks.
func (withAlpha) Opaque() bool { return false }

func encodePNG(p *picture, o *options, kept attachments) []byte {
	if o.PngBitdepth != 8 {
		refuse("the option colors of png()")
	}
	var pixels image.Image = p.image()
	switch {
	case p.isGrey && p.hasAlpha:
		refuse("a PNG in the color space b-w with an alpha channel: use greyscale()")
	case p.isGrey:
		pixels = &image.Gray{Pix: p.samples(), Stride: p.width, Rect: pixels.Bounds()}
	case p.hasAlpha && p.image().Opaque():
		pixels = withAlpha{p.image()}
	}
	encoder := png.Encoder{CompressionLevel: png.DefaultCompression}
	if o.PngCompressionLevel == 0 {
		encoder.CompressionLevel = png.NoCompression
	} else if o.PngCompressionLevel < 4 {
		encoder.CompressionLevel = png.BestSpeed
	}
	out := &output{job: p.job}
	check(encoder.Encode(out, pixels))
	return slices.Insert(out.bytes, pngStart, chunksFor(kept)...)
}

func chunksFor(kept attachments) (chunks []byte) {
	add := func(name, prefix string, data []byte) {
		body := slices.Concat([]byte(name+prefix), data)
		chunks = append(binary.BigEndian.AppendUint32(chunks, uint32(len(body)-len(name))), body...)
		chunks = binary.BigEndian.AppendUint32(chunks, crc32.ChecksumIEEE(body))
	}
	if kept.icc != nil {
		var packed bytes.Buffer
		packer := zlib.NewWriter(&packed)
		_, err := packer.Write(kept.icc)
		check(errors.Join(err, packer.Close()))
		add("iCCP", "icc\x00\x00", packed.Bytes())
	}
	if kept.density > 0 {
		dots := binary.BigEndian.AppendUint32(nil, uint32(math.Round(kept.density*inchesPerMeter)))
		add("pHYs", "", slices.Concat(dots, dots, []byte{1}))
	}
	if kept.exif != nil {
		add("eXIf", "", kept.exif)
	}
	if kept.xmp != nil {
		add("iTXt", xmpKeyword+"\x00\x00\x00\x00\x00", kept.xmp)
	}
	return chunks
}
