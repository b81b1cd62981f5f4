package js

import (
	"sort"
	"unicode/utf16"
	"unicode/utf8"
)

// columns translates the engine's positions in a bundle to those of its source map. The engine
// counts bytes. The map counts units of UTF-16, and also ends lines at Unicode's two separators.
// A line of a bundle has many files, so a small difference leads to a wrong line or file.
type columns struct {
	source []byte
	marks  []mark // about markBytes apart
}

const markBytes = 4 << 10

// position has a line that counts from 1, and a column that counts from 0.
type position struct{ line, column int }

func (p position) before(q position) bool {
	return p.line < q.line || p.line == q.line && p.column < q.column
}

// mark describes one place in a bundle.
type mark struct {
	offset         int
	engine, mapped position
}

func newColumns(source []byte) *columns {
	m := mark{engine: position{line: 1}, mapped: position{line: 1}}
	c := &columns{source: source, marks: []mark{m}}
	for m.offset < len(source) {
		if m.advance(source); m.offset >= len(c.marks)*markBytes {
			c.marks = append(c.marks, m)
		}
	}
	return c
}

// inMap returns the map's position for one of the engine. Those outside of the bundle stay.
func (c *columns) inMap(p position) position {
	next := sort.Search(len(c.marks), func(n int) bool { return p.before(c.marks[n].engine) })
	m := c.marks[max(next-1, 0)]
	for m.offset < len(c.source) && m.engine.before(p) {
		m.advance(c.source)
	}
	if m.engine.line != p.line {
		return p
	}
	return m.mapped
}

// advance moves the mark past one character.
func (m *mark) advance(source []byte) {
	r, size := utf8.DecodeRune(source[m.offset:])
	m.offset += size
	m.engine.column += size
	m.mapped.column += utf16.RuneLen(r)
	if r == '\n' {
		m.engine = position{line: m.engine.line + 1}
	}
	if r == '\n' || r == '\u2028' || r == '\u2029' {
		m.mapped = position{line: m.mapped.line + 1}
	}
}
