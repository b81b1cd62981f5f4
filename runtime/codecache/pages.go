package codecache

import (
	"bytes"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/meter"
)

// pageBytes is the size of the parts of an image that modules share. Most of an image is the
// engine's own data, which is the same in all of them.
const pageBytes = 4 << 10

// segmentCost is the memory that a segment takes besides its content, in bytes.
const segmentCost = 32

// sharePages returns an equal image that shares memory with those of other modules with this code.
// The first one is kept as long as the code. The result doesn't refer to the bytes of i.
func (c *code) sharePages(i meter.Image) meter.Image {
	pages := pagesOf(i)
	if pages == nil {
		i.Segments = slices.Clone(i.Segments)
		for n, s := range i.Segments {
			i.Segments[n].Bytes = bytes.Clone(s.Bytes)
		}
		return i
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.first == nil {
		c.first = pages
	}
	i.Segments = make([]meter.Segment, 0, len(pages))
	for at, page := range pages {
		if first := c.first[at]; bytes.Equal(first, page) {
			page = first
		}
		i.Segments = append(i.Segments, meter.Segment{Offset: at, Bytes: page})
	}
	slices.SortFunc(i.Segments, func(a, b meter.Segment) int { return int(int64(a.Offset) - int64(b.Offset)) })
	return i
}

// pagesOf returns the content of the pages that an image fills, by address. It returns nil if the
// image has no whole pages, or if they would take much more memory.
func pagesOf(i meter.Image) map[uint32][]byte {
	if !i.Whole {
		return nil
	}
	pages, total := map[uint32][]byte{}, 0
	for _, s := range i.Segments {
		total += len(s.Bytes) + segmentCost
		end := uint64(s.Offset) + uint64(len(s.Bytes))
		if end > 1<<32 { // loading it fails
			return nil
		}
		for at := uint64(s.Offset / pageBytes * pageBytes); at < end; at += pageBytes {
			pages[uint32(at)] = nil
		}
	}
	if len(pages)*pageBytes > 2*total {
		return nil
	}
	for at := range pages {
		pages[at] = make([]byte, pageBytes)
	}
	for _, s := range i.Segments { // later ones replace the content of earlier ones
		for from, rest := s.Offset, s.Bytes; len(rest) > 0; {
			n := copy(pages[from/pageBytes*pageBytes][from%pageBytes:], rest)
			from, rest = from+uint32(n), rest[n:]
		}
	}
	return pages
}
