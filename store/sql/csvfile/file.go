package csvfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
)

// File is a CSV file whose first row names its columns.
type File struct {
	Columns   []*Column
	EmptyRows int
	// Notes say what the user should know about how the file was read.
	Notes []string

	content   *io.SectionReader
	encoding  encoding.Encoding // nil for UTF-8
	separator byte
	decimal   Mark   // from the user
	guards    Guards // likewise
	hasBOM    bool
	padded    bool // a space follows each separator
	// quotesText is set unless the file also quotes fields that [Write] wouldn't quote.
	quotesText bool
}

// Options holds what the user has said about a file.
type Options struct {
	Decimal Mark // if it is unknown, the numbers of the file decide
	Guards  Guards
	// Encoding is for a file that has no byte order mark, and isn't UTF-16. The default is UTF-8.
	// The bytes of a file don't tell Windows-1252 from the code pages of other countries.
	Encoding encoding.Encoding
}

const nameTheEncoding = "save the file as CSV in UTF-8, or name its encoding with --encoding, such as windows-1252 for " +
	"Excel in Western Europe and America"

// Open reads a file once, and returns an error that names the line of its first mistake.
func Open(content io.ReaderAt, size int64, o Options) (_ *File, err error) {
	f := &File{content: io.NewSectionReader(content, 0, size), decimal: o.Decimal, guards: o.Guards, quotesText: true}
	if f.encoding, err = encodingOf(f.content, o.Encoding); err != nil {
		return nil, err
	}
	s, header, err := f.begin()
	if err == nil {
		err = f.nameColumns(header)
	}
	if err != nil {
		return nil, err
	}
	named := f.encoding != nil && f.encoding == o.Encoding
	for row, err := range f.rows(s, func() { f.EmptyRows++ }) {
		if err != nil {
			return nil, err
		}
		for n, field := range row {
			c := f.Columns[n]
			if !utf8.ValidString(field.Text) {
				return nil, c.errorf(field, "%s is not UTF-8; %s", shown(field), nameTheEncoding)
			}
			if named && strings.ContainsRune(field.Text, utf8.RuneError) { // which decoders put for invalid bytes
				return nil, c.errorf(field, "%s is not in the encoding of --encoding", shown(field))
			}
			f.seeQuotes(field)
			c.see(field, o.Decimal)
		}
	}
	if c := f.Columns[0]; c.Index && !c.numbers && !c.texts && !c.blobs {
		f.Columns = f.Columns[1:]
	}
	return f, nil
}

func (f *File) seeQuotes(field Field) {
	f.quotesText = f.quotesText && (!field.quoted || needsQuotes(field.Text))
}

// begin starts to read the file again, and returns its header.
func (f *File) begin() (s *scanner, header []Field, err error) {
	var from io.Reader = io.NewSectionReader(f.content, 0, f.content.Size())
	if f.encoding != nil {
		from = f.encoding.NewDecoder().Reader(from)
	}
	s = &scanner{in: bufio.NewReaderSize(from, sampleBytes)}
	sample := func() string {
		start, _ := s.in.Peek(sampleBytes) // reading reports the error
		return string(start)
	}
	f.hasBOM = strings.HasPrefix(sample(), byteOrder)
	_, _ = s.in.Discard(len(sample()) - len(strings.TrimLeft(sample(), byteOrder))) // it is buffered
	if m := separatorLine.FindStringSubmatch(sample()); m != nil {
		s.separator, s.lines = (m[1] + m[3])[0], 1
		_, _ = s.in.Discard(len(m[0])) // as above
	} else {
		s.separator = separatorOf(sample())
	}
	f.separator = s.separator
	for err == nil && isBlank(header) {
		header, err = s.next()
	}
	if err == nil {
		err = f.unguard(header)
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("the file is empty; its first row must name the columns")
	}
	return s, header, err
}

func (f *File) nameColumns(header []Field) error {
	f.padded = len(header) > 1 && !slices.ContainsFunc(header[1:], func(h Field) bool { return !strings.HasPrefix(h.Text, " ") })
	for at, h := range header {
		c := &Column{Name: strings.TrimSpace(h.Text), Line: h.Line, at: at}
		binary := strings.ContainsFunc(c.Name, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
		switch {
		case c.Name == "":
			continue
		case binary || !utf8.ValidString(c.Name):
			return fmt.Errorf("line %d, column %d: %s is not text; %s", h.Line, at+1, shown(h), nameTheEncoding)
		case slices.ContainsFunc(f.Columns, func(other *Column) bool { return strings.EqualFold(other.Name, c.Name) }):
			return fmt.Errorf("line %d, column %d: %s is there twice; the first row must name the columns", h.Line, at+1, shown(h))
		case len(f.Columns) == maxColumns:
			return fmt.Errorf("line %d: a table has at most %d columns", h.Line, maxColumns)
		}
		f.seeQuotes(h)
		f.Columns = append(f.Columns, c)
	}
	if first := f.Columns[0]; first.at == 1 && len(f.Columns) == len(header)-1 {
		index := &Column{Name: "index", Line: first.Line, Index: true}
		for slices.ContainsFunc(f.Columns, func(c *Column) bool { return strings.EqualFold(c.Name, index.Name) }) {
			index.Name += "_"
		}
		f.Columns = slices.Insert(f.Columns, 0, index)
	}
	return nil
}

// maxColumns is SQLite's limit.
const maxColumns = 2000

// Rows returns the rows that aren't empty, with one field for each column. A row is valid until the
// next one is returned.
func (f *File) Rows() iter.Seq2[[]Field, error] {
	return func(yield func([]Field, error) bool) {
		s, _, err := f.begin()
		if err != nil {
			yield(nil, err)
			return
		}
		f.rows(s, func() {})(yield)
	}
}

func (f *File) rows(s *scanner, empty func()) iter.Seq2[[]Field, error] {
	return func(yield func([]Field, error) bool) {
		for {
			row, err := s.next()
			switch {
			case errors.Is(err, io.EOF):
				return
			case err == nil && isBlank(row) && !slices.ContainsFunc(row, f.isText):
				empty()
				continue
			case err == nil:
				row, err = f.named(row)
			}
			if !yield(row, err) || err != nil {
				return
			}
		}
	}
}

// isText reports whether quotes mark a field as text.
func (f *File) isText(field Field) bool { return field.quoted && f.quotesText }

// named reduces a row to the fields of the columns.
func (f *File) named(row []Field) ([]Field, error) {
	if err := f.unguard(row); err != nil {
		return nil, err
	}
	n := 0
	for at, field := range row {
		switch {
		case n < len(f.Columns) && f.Columns[n].at == at:
			if f.padded && !field.quoted {
				field.Text = strings.TrimSpace(field.Text)
			}
			row[n] = field
			n++
		case strings.TrimSpace(field.Text) != "":
			return nil, fmt.Errorf("line %d, column %d: %s has no name in line %d; the first row must name all columns, "+
				"and a field with %q in it needs quotes", field.Line, at+1, shown(field), f.Columns[0].Line, string(f.separator))
		}
	}
	if n < len(f.Columns) {
		return nil, f.Columns[n].errorf(row[len(row)-1], "the row ends before this column; add the field, which may be empty")
	}
	return row[:n], nil
}

// shown returns a field for a message.
func shown(field Field) string {
	const most = 40
	if utf8.RuneCountInString(field.Text) > most {
		return fmt.Sprintf("%.*q…", most, field.Text)
	}
	return fmt.Sprintf("%q", field.Text)
}
