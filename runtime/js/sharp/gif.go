package sharp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"image"
	"image/gif"
)

// The blocks of a GIF, and the labels of its extensions.
const (
	gifExtension, gifFrame     = 0x21, 0x2c
	gifControl, gifApplication = 0xf9, 0xff
	// gifStart and gifFrameStart are the lengths before a palette.
	gifStart, gifFrameStart = 13, 10
)

func readGIFHeader(h *header, content []byte, yield func()) error {
	config, err := gif.DecodeConfig(bytes.NewReader(content))
	if err != nil {
		return err
	}
	h.Width, h.Height, h.Channels, h.IsPalette, h.Loop = config.Width, config.Height, 3, true, new(1)
	h.BitsPerSample = int(content[10]&7) + 1
	delay := 100
	for rest := afterPalette(content, gifStart, content[10]); len(rest) > gifFrameStart; {
		switch rest[0] {
		case gifFrame:
			h.Delay, delay = append(h.Delay, delay), 100
			h.IsProgressive = h.IsProgressive || rest[9]&0x40 != 0
			rest = afterBlocks(afterPalette(rest, gifFrameStart+1, rest[9]), yield)
		case gifExtension:
			delay = h.readGIFExtension(rest[1], rest[2:], delay)
			rest = afterBlocks(rest[2:], yield)
		default:
			rest = nil
		}
		if h.Pages = len(h.Delay); h.Pages > mostFrames {
			return fmt.Errorf("the GIF has more than %d frames", mostFrames)
		}
	}
	h.decoderBytes = 2 * h.Width * h.Height // an interlaced frame is copied
	h.decode = func(j *job) (image.Image, error) { return gif.Decode(j.yielding(content)) }
	return nil
}

// readGIFExtension returns the delay of the next frame.
func (h *header) readGIFExtension(label byte, data []byte, delay int) int {
	const repeats = "\x0bNETSCAPE2.0\x03\x01"
	if count, ok := bytes.CutPrefix(data, []byte(repeats)); ok && label == gifApplication && len(count) >= 2 {
		if *h.Loop = int(binary.LittleEndian.Uint16(count)); *h.Loop > 0 {
			*h.Loop++ // sharp counts the first time, too
		}
	}
	if label != gifControl {
		return delay
	}
	if data[1]&1 != 0 {
		h.Channels = 4
	}
	return 10 * int(binary.LittleEndian.Uint16(data[2:]))
}

// afterPalette skips some bytes, and the palette that the flags announce.
func afterPalette(data []byte, skipped int, flags byte) []byte {
	if flags&0x80 != 0 {
		skipped += 3 << (flags&7 + 1)
	}
	return data[min(skipped, len(data)):]
}

// afterBlocks skips a chain of blocks, each of which begins with its length.
func afterBlocks(data []byte, yield func()) []byte {
	for length := 1; length > 0 && len(data) > 0; {
		yield()
		length = int(data[0])
		data = data[min(1+length, len(data)):]
	}
	return data
}
