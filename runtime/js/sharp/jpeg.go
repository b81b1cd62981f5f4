package sharp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"iter"
	"math"
	"slices"

	"github.com/gen2brain/jpegn"
)

// Markers of JPEG.
const (
	baselineFrame, extendedFrame, progressiveFrame = 0xc0, 0xc1, 0xc2
	startOfImage, endOfImage, startOfScan          = 0xd8, 0xd9, 0xda
	firstRestart                                   = 0xd0
	app0, app1, app2, app13, app14                 = 0xe0, 0xe1, 0xe2, 0xed, 0xee
)

// The beginnings of segments with metadata.
const (
	exifPrefix, xmpPrefix  = "Exif\x00\x00", "http://ns.adobe.com/xap/1.0/\x00"
	iccPrefix, iptcPrefix  = "ICC_PROFILE\x00", "Photoshop 3.0\x00"
	jfifPrefix, jfifLength = "JFIF\x00", 12
)

const (
	// mostScans limits the passes of a progressive file, each of which visits all pixels. Encoders
	// write about 10.
	mostScans = 100
	// adobeTransform is the offset of a byte in Adobe's segment, which is 0 for RGB.
	adobeTransform = 11
	// longestSegment is in bytes.
	longestSegment = 65533
)

func readJPEGHeader(h *header, content []byte, yield func()) error {
	config, err := jpeg.DecodeConfig(&pausing{content, func() error { yield(); return nil }})
	if err != nil {
		return err
	}
	h.Width, h.Height, h.Density = config.Width, config.Height, usualDensity
	var profile [256][]byte
	scans := 0
	for marker, data := range segments(content, yield) {
		switch marker {
		case baselineFrame, extendedFrame, progressiveFrame:
			if h.Channels == 0 { // the decoder refuses a second one
				h.readJPEGFrame(marker, data)
			}
		case startOfScan:
			scans++
		case app2:
			if part, ok := bytes.CutPrefix(data, []byte(iccPrefix)); ok && len(part) > 2 {
				profile[part[0]] = part[2:]
			}
		default:
			h.readJPEGMetadata(marker, data)
		}
	}
	if scans > mostScans {
		return fmt.Errorf("the JPEG has %d scans, but the limit is %d", scans, mostScans)
	}
	h.icc = slices.Concat(profile[:]...)
	if h.isRGB {
		h.decoderBytes += 4 * h.Width * h.Height
	}
	h.decode = func(j *job) (image.Image, error) {
		if h.IsProgressive || h.isRGB { // the decoder does much of its work after the last read
			return j.decodeUnbroken(h.Width*h.Height <= fewPixels, jpeg.Decode, content)
		}
		return jpeg.Decode(j.yielding(content))
	}
	return nil
}

// segments yields the markers that have data. Like the decoder, it skips all other bytes.
func segments(rest []byte, yield func()) iter.Seq2[byte, []byte] {
	return func(next func(byte, []byte) bool) {
		for {
			yield()
			at := bytes.IndexByte(rest, 0xff)
			if at < 0 || len(rest) < at+4 || rest[at+1] == endOfImage {
				return
			}
			marker, end := rest[at+1], at+2+int(binary.BigEndian.Uint16(rest[at+2:]))
			switch {
			case marker == 0 || marker == 0xff || marker >= firstRestart && marker <= startOfImage:
				rest = rest[at+1:]
			case end < at+4 || end > len(rest) || !next(marker, rest[at+4:end]):
				return
			default:
				rest = rest[end:]
			}
		}
	}
}

func (h *header) readJPEGFrame(marker byte, data []byte) {
	const componentsAt = 6
	if len(data) < componentsAt+3 {
		return
	}
	components := data[componentsAt:]
	h.Channels, h.IsProgressive, h.ChromaSubsampling = len(components)/3, marker == progressiveFrame, "4:4:4"
	luma := components[1]
	h.isRGB = h.isRGB || components[0] == 'R'
	if h.Channels > 1 && luma != 0x11 {
		h.ChromaSubsampling = "4:2:0" // sharp has no other name
	}
	if h.Channels == 4 {
		h.Space, h.ChromaSubsampling = "cmyk", h.ChromaSubsampling+":4"
	}
	const longestUnit = 32 // the decoder fills whole units
	pixels := (h.Width + longestUnit) * (h.Height + longestUnit)
	samples := pixels * h.Channels
	if h.Channels == 3 && luma == 0x22 && components[4] == 0x11 && components[7] == 0x11 {
		samples /= 2
	}
	h.decoderBytes = samples
	if h.IsProgressive {
		h.decoderBytes += 4 * samples
	}
}

func (h *header) readJPEGMetadata(marker byte, data []byte) {
	begins := func(prefix string) bool { return bytes.HasPrefix(data, []byte(prefix)) }
	switch {
	case marker == app1 && begins(exifPrefix) && h.exif == nil:
		h.exif = data
	case marker == app1 && begins(xmpPrefix) && h.xmp == nil:
		h.xmp = data[len(xmpPrefix):]
	case marker == app13 && begins(iptcPrefix) && h.iptc == nil:
		h.iptc = data
	case marker == app14 && begins("Adobe") && len(data) > adobeTransform:
		h.isRGB = h.isRGB || data[adobeTransform] == 0
	case marker == app0 && begins(jfifPrefix) && len(data) >= jfifLength:
		if unit, dots := data[7], binary.BigEndian.Uint16(data[8:]); dots > 1 && (unit == 1 || unit == 2) {
			h.setDensity(float64(dots), unit == 2)
		}
	}
}

func (h *header) setDensity(dots float64, perCentimeter bool) {
	h.ResolutionUnit = "inch"
	if perCentimeter {
		h.ResolutionUnit, dots = "cm", dots*2.54
	}
	h.Density = int(math.Round(dots))
	if dots <= 25.4 { // libvips has one pixel per millimeter for "unknown"
		h.Density = 0
	}
}

func encodeJPEG(p *picture, o *options, kept attachments) []byte {
	const longest = 65535
	if p.width > longest || p.height > longest {
		fail("Processed image is too large for the JPEG format")
	}
	p.flatten(color{})
	settings := &jpegn.EncodeOptions{
		Quality: int(o.JpegQuality), Progressive: o.JpegProgressive, OptimizeCoding: o.JpegOptimiseCoding,
		Subsampling: jpegn.Subsample420, Segments: segmentsFor(kept),
	}
	if p.isGrey {
		settings.Subsampling = jpegn.SubsampleGray
	} else if o.JpegChromaSubsampling == "4:4:4" {
		settings.Subsampling = jpegn.Subsample444
	}
	if kept.exif != nil {
		settings.Exif = slices.Concat([]byte(exifPrefix), kept.exif)
	}
	bytesPerPixel, brief := 8, 20*fewPixels // for planes, coefficients and the file
	if o.JpegProgressive || settings.Subsampling == jpegn.Subsample444 {
		bytesPerPixel, brief = 20, 2*fewPixels
	}
	p.job.take(bytesPerPixel * (p.width + 16) * (p.height + 16))
	pixels := (*image.RGBA)(p.image()) // the same for an opaque picture, and faster
	return p.job.encodeUnbroken(p.width*p.height <= brief, func(to io.Writer) error { return jpegn.Encode(to, pixels, settings) })
}

func segmentsFor(kept attachments) (all []jpegn.Segment) {
	if kept.xmp != nil {
		all = append(all, jpegn.Segment{Marker: app1, Data: slices.Concat([]byte(xmpPrefix), kept.xmp)})
	}
	if kept.iptc != nil {
		all = append(all, jpegn.Segment{Marker: app13, Data: kept.iptc})
	}
	parts := slices.Collect(slices.Chunk(kept.icc, longestSegment-len(iccPrefix)-2))
	for n, part := range parts {
		number := []byte{byte(n + 1), byte(len(parts))}
		all = append(all, jpegn.Segment{Marker: app2, Data: slices.Concat([]byte(iccPrefix), number, part)})
	}
	return all
}
