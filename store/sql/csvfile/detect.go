package csvfile

import (
	"bufio"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

const (
	// separators are those that files may have without a sep= line. An earlier one wins a tie,
	// because it is less likely to be part of a text.
	separators = "\t;,|"
	// sampleBytes is how much of a file decides about its separator.
	sampleBytes = 64 << 10
	byteOrder   = "\uFEFF"
)

// otherFormats has advice for files that begin like something else than CSV.
var otherFormats = map[string]string{
	"PK\x03\x04":       "this is a workbook or a ZIP archive; save the sheet as CSV",
	"\xd0\xcf\x11\xe0": "this is a workbook; save the sheet as CSV",
	"\x1f\x8b":         "the file is compressed; pipe it through gunzip",
	sqltext.FileMagic:  "this is an SQLite file; use --load",
	"\xff\xfe\x00\x00": "the file is UTF-32; save it as UTF-8",
	"\x00\x00\xfe\xff": "the file is UTF-32; save it as UTF-8",
}

// encodingOf returns the encoding that a file's first bytes show, or else the named one. nil stands
// for UTF-8.
func encodingOf(content *io.SectionReader, named encoding.Encoding) (encoding.Encoding, error) {
	peeked, _ := bufio.NewReader(content).Peek(16) // reading reports the error
	start := string(peeked)
	for magic, advice := range otherFormats {
		if strings.HasPrefix(start, magic) {
			return nil, errors.New(advice)
		}
	}
	order := unicode.LittleEndian
	switch zero := strings.IndexByte(start, 0); {
	case strings.HasPrefix(start, byteOrder):
		return nil, nil
	case strings.HasPrefix(start, "\xff\xfe"):
	case strings.HasPrefix(start, "\xfe\xff"), zero == 0:
		order = unicode.BigEndian
	case zero != 1 && named == unicode.UTF8:
		return nil, nil
	case zero != 1:
		return named, nil
	}
	if content.Size()%2 != 0 {
		return nil, errors.New("the file is UTF-16, but ends in the middle of a character; save it again")
	}
	return unicode.UTF16(order, unicode.UseBOM), nil
}

// separatorLine is how a file tells Excel its separator.
var separatorLine = regexp.MustCompile(`^(?i:sep)=([\t -~])[;,\t ]*(\r\n|\r|\n)|^"(?i:sep)=([\t -~])"(\r\n|\r|\n)`)

// separatorOf returns the separator of the file that begins with sample. Of those that split the
// header, it prefers one that splits all rows alike, and then the one that yields more columns.
func separatorOf(sample string) byte {
	best, bestWidth, bestEven := byte(0), 1, false
	for _, separator := range []byte(separators) {
		rows := sampleRows(sample, separator)
		if len(rows) == 0 || len(rows[0]) == 1 {
			continue
		}
		width := len(rows[0])
		even := len(rows) > 1 && !slices.ContainsFunc(rows, func(row []Field) bool { return len(row) != width })
		if even && !bestEven || even == bestEven && width > bestWidth {
			best, bestWidth, bestEven = separator, width, even
		}
	}
	if best != 0 {
		return best
	}
	// The header has one name. It may be a title, so rows that look like a table must not pass as
	// one column. Only decimal commas separate nothing.
	rows := sampleRows(sample, ';')
	has := func(is func(Field) bool) bool {
		return slices.ContainsFunc(rows, func(row []Field) bool { return slices.ContainsFunc(row, is) })
	}
	switch {
	case has(func(f Field) bool { return !f.quoted && strings.Contains(f.Text, "\t") }):
		return '\t'
	case slices.ContainsFunc(rows, func(row []Field) bool { return len(row) > 1 }),
		has(func(f Field) bool { return !f.quoted && strings.Contains(f.Text, ",") }) &&
			!has(func(f Field) bool { return !f.quoted && strings.Contains(f.Text, ",") && !isNumber(f.Text) }):
		return ';'
	}
	return ','
}

// sampleRows returns the rows of a sample that aren't blank, up to its first mistake.
func sampleRows(sample string, separator byte) (rows [][]Field) {
	s := &scanner{in: bufio.NewReader(strings.NewReader(sample)), separator: separator}
	for row, err := s.next(); err == nil; row, err = s.next() {
		if !isBlank(row) {
			rows = append(rows, slices.Clone(row))
		}
	}
	if len(sample) == sampleBytes && len(rows) > 1 { // the last one is cut off
		rows = rows[:len(rows)-1]
	}
	return rows
}
