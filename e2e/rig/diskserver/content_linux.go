package main

import (
	"maps"
	"slices"
)

const (
	pageSize   = 4096
	sectorSize = 512 // the unit in which writes tear
)

// image is one version of a file's bytes. Images share pages, so a stored page never changes.
type image struct {
	size  int64
	pages map[int64]*[pageSize]byte // by number, without the holes
}

// page returns a copy of a page.
func (m *image) page(number int64) (p [pageSize]byte) {
	if stored := m.pages[number]; stored != nil {
		p = *stored
	}
	return p
}

// set stores a page, or a hole for nil.
func (m *image) set(number int64, p *[pageSize]byte) {
	if p == nil {
		delete(m.pages, number)
	} else {
		m.pages[number] = p
	}
}

func (m *image) resize(size int64) {
	if size < m.size {
		maps.DeleteFunc(m.pages, func(number int64, _ *[pageSize]byte) bool { return number*pageSize >= size })
		if last := size / pageSize; m.pages[last] != nil {
			p := m.page(last)
			clear(p[size%pageSize:])
			m.set(last, &p)
		}
	}
	m.size = size
}

func (m *image) clone() image {
	c := image{m.size, map[int64]*[pageSize]byte{}}
	maps.Copy(c.pages, m.pages)
	return c
}

// content holds what programs read from a file, and what its last sync has stored.
type content struct {
	cached, stored image
	dirty          map[int64]bool // the pages that the next sync stores
	shortest       int64          // the smallest size since the last sync
}

func newContent(m image) content {
	return content{cached: m.clone(), stored: m.clone(), dirty: map[int64]bool{}, shortest: m.size}
}

func (c *content) read(into []byte, at int64) []byte {
	into = into[:max(0, min(int64(len(into)), c.cached.size-at))]
	for rest := into; len(rest) > 0; {
		p := c.cached.page(at / pageSize)
		n := copy(rest, p[at%pageSize:])
		rest, at = rest[n:], at+int64(n)
	}
	return into
}

// holes returns how many new pages a write needs.
func (c *content) holes(at, length int64) (count int64) {
	for number := at / pageSize; number*pageSize < at+length; number++ {
		if c.cached.pages[number] == nil {
			count++
		}
	}
	return count
}

func (c *content) write(data []byte, at int64) {
	for len(data) > 0 {
		p := c.cached.page(at / pageSize)
		n := copy(p[at%pageSize:], data)
		c.cached.set(at/pageSize, &p)
		c.dirty[at/pageSize] = true
		data, at = data[n:], at+int64(n)
	}
	c.cached.size = max(c.cached.size, at)
}

func (c *content) punchHole(at, length int64) {
	for end := min(at+length, c.cached.size); at < end; {
		number, n := at/pageSize, min(end-at, pageSize-at%pageSize)
		if c.cached.pages[number] != nil {
			c.write(make([]byte, n), at)
		}
		if n == pageSize {
			c.cached.set(number, nil)
		}
		at += n
	}
}

func (c *content) truncate(size int64) {
	c.cached.resize(size)
	c.shortest = min(c.shortest, size)
}

func (c *content) sync() {
	c.stored.resize(c.shortest)
	for number := range c.dirty {
		c.stored.set(number, c.cached.pages[number])
	}
	clear(c.dirty)
	c.stored.size, c.shortest = c.cached.size, c.cached.size
}

// torn returns the stored bytes, with those later changes that kept chooses.
func (c *content) torn(kept func() bool) image {
	left, end := c.stored.clone(), c.shortest
	if kept() {
		left.resize(c.shortest)
		left.size, end = c.cached.size, c.cached.size
	}
	for _, number := range slices.Sorted(maps.Keys(c.dirty)) {
		p, written := left.page(number), c.cached.page(number)
		length := min(pageSize, end-number*pageSize)
		for at := int64(0); at < length; at += sectorSize {
			if kept() {
				copy(p[at:length], written[at:at+sectorSize])
				left.set(number, &p)
			}
		}
	}
	return left
}
