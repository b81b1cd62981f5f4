package sharp

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// exif is data in the format of TIFF. Its methods read and change the few numbers that describe the
// pixels, and take damaged data for data without them.
type exif []byte

// Tags, and the types of their values.
const (
	orientationTag                       = 0x112
	xResolutionTag, yResolutionTag       = 0x11a, 0x11b
	resolutionUnitTag                    = 0x128
	cameraTag, widthTag, heightTag       = 0x8769, 0xa002, 0xa003
	shortType, longType, rationalType    = 3, 4, 5
	perInch, perCentimeter, exifEntryLen = 2, 3, 12
)

// plainEXIF has an orientation and a resolution, for pictures that come without EXIF.
const plainEXIF = "II*\x00\x08\x00\x00\x00\x04\x00" +
	"\x12\x01\x03\x00\x01\x00\x00\x00\x01\x00\x00\x00" + "\x1a\x01\x05\x00\x01\x00\x00\x00\x3e\x00\x00\x00" +
	"\x1b\x01\x05\x00\x01\x00\x00\x00\x3e\x00\x00\x00" + "\x28\x01\x03\x00\x01\x00\x00\x00\x02\x00\x00\x00" +
	"\x00\x00\x00\x00" + "\x48\x00\x00\x00\x01\x00\x00\x00"

func (e exif) withoutPrefix() exif { return bytes.TrimPrefix(e, []byte(exifPrefix)) }

// describe sets the orientation and the density of a header.
func (e exif) describe(h *header) {
	e = e.withoutPrefix()
	if orientation := e.get(orientationTag); orientation > 0 {
		if h.Orientation = int(orientation); h.Orientation > 8 {
			h.Orientation = 1
		}
	}
	if dots := e.get(xResolutionTag); dots > 0 {
		h.setDensity(dots, e.get(resolutionUnitTag) == perCentimeter)
	}
}

// rewritten returns a copy that describes a result. density is 0 to keep it.
func (e exif) rewritten(p *picture, orientation int, density float64) exif {
	if e = slices.Clone(e.withoutPrefix()); len(e) == 0 {
		e = exif(plainEXIF)
	}
	e.set(widthTag, float64(p.width))
	e.set(heightTag, float64(p.height))
	if !e.set(orientationTag, float64(max(orientation, 1))) && orientation > 1 {
		refuse("adding an orientation to EXIF data that has none")
	}
	if density > 0 {
		e.set(resolutionUnitTag, perInch)
		if !e.set(xResolutionTag, density) || !e.set(yResolutionTag, density) {
			refuse("adding a density to EXIF data that has none")
		}
	}
	return e
}

// get returns 0 for a tag that is absent.
func (e exif) get(tag uint16) float64 {
	switch value := e.find(tag); len(value) {
	case 2:
		return float64(e.order().Uint16(value))
	case 4:
		return float64(e.order().Uint32(value))
	case 8:
		return float64(e.order().Uint32(value)) / float64(max(e.order().Uint32(value[4:]), 1))
	}
	return 0
}

// set reports whether the tag exists.
func (e exif) set(tag uint16, to float64) bool {
	const parts = 1000
	value := e.find(tag)
	switch len(value) {
	case 2:
		e.order().PutUint16(value, uint16(to))
	case 4:
		e.order().PutUint32(value, uint32(to))
	case 8:
		e.order().PutUint32(value, uint32(math.Round(to*parts)))
		e.order().PutUint32(value[4:], parts)
	}
	return value != nil
}

// find returns the bytes of a tag's number, or nil.
func (e exif) find(tag uint16) []byte {
	if len(e) < 8 {
		return nil
	}
	order := e.order()
	directory := int(order.Uint32(e[4:]))
	if tag == widthTag || tag == heightTag {
		directory = int(e.get(cameraTag))
	}
	count := e.bytesAt(directory, 2)
	if directory == 0 || count == nil {
		return nil
	}
	for n := range int(order.Uint16(count)) {
		entry := e.bytesAt(directory+2+n*exifEntryLen, exifEntryLen)
		if entry == nil || order.Uint16(entry) != tag {
			continue
		}
		return map[uint16][]byte{
			shortType: entry[8:10], longType: entry[8:], rationalType: e.bytesAt(int(order.Uint32(entry[8:])), 8),
		}[order.Uint16(entry[2:])]
	}
	return nil
}

func (e exif) bytesAt(offset, length int) []byte {
	if offset+length > len(e) {
		return nil
	}
	return e[offset : offset+length]
}

func (e exif) order() binary.ByteOrder {
	if e[0] == 'I' {
		return binary.LittleEndian
	}
	return binary.BigEndian
}
