package csvfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// maxRow keeps a missing quote from filling the memory. A larger row wouldn't fit into a statement.
const maxRow = capability.MaxStatement

// Field is a cell of a file.
type Field struct {
	Text   string
	Line   int // where it begins, from 1
	quoted bool
}

// Quoted reports whether the field is in quotes.
func (f Field) Quoted() bool { return f.quoted }

// scanner splits UTF-8 text into rows. Lines end with LF, CRLF or CR.
type scanner struct {
	in        *bufio.Reader
	separator byte
	lines     int // complete ones

	text []byte // of the fields of the current row
	ends []int  // of those fields in text
	row  []Field
}

// next returns the next row, which is valid until the next call. After the last one, it returns
// io.EOF.
func (s *scanner) next() ([]Field, error) {
	if _, err := s.in.Peek(1); err != nil {
		return nil, err
	}
	s.text, s.ends, s.row = s.text[:0], s.ends[:0], s.row[:0]
	for more := true; more; {
		f := Field{Line: s.lines + 1}
		var err error
		if more, err = s.field(&f); err != nil {
			return nil, fmt.Errorf("line %d, column %d: %w", f.Line, len(s.row)+1, err)
		}
		s.ends, s.row = append(s.ends, len(s.text)), append(s.row, f)
	}
	text, start := string(s.text), 0
	for n, end := range s.ends {
		s.row[n].Text, start = text[start:end], end
	}
	return s.row, nil
}

// field reads a field, and reports whether the row has another one. A quote has a meaning only at
// the start of a field, so 5" needs none around it.
func (s *scanner) field(f *Field) (more bool, _ error) {
	start, blank := len(s.text), true
	for {
		c, err := s.read()
		switch {
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		case c == s.separator:
			return true, nil
		case c == '\r' || c == '\n':
			if c == '\r' {
				s.skip('\n')
			}
			s.lines++
			return false, nil
		case f.quoted && c != ' ':
			return false, errors.New(`text follows the closing quote; write a quote inside of quotes as ""`)
		case f.quoted:
		case c == '"' && blank:
			s.text, f.quoted = s.text[:start], true
			if err := s.inQuotes(); err != nil {
				return false, err
			}
		default:
			s.text, blank = append(s.text, c), blank && c == ' '
		}
	}
}

// inQuotes reads up to the closing quote.
func (s *scanner) inQuotes() error {
	for previous := byte(0); ; {
		c, err := s.read()
		switch {
		case errors.Is(err, io.EOF):
			return errors.New("the closing quote is missing")
		case err != nil:
			return err
		case c == '"' && !s.skip('"'):
			return nil
		case c == '\r', c == '\n' && previous != '\r':
			s.lines++
		}
		s.text, previous = append(s.text, c), c
	}
}

func (s *scanner) read() (byte, error) {
	if len(s.text)+len(s.row) > maxRow {
		return 0, fmt.Errorf("the row is larger than %dMiB, or lacks a closing quote", maxRow>>20)
	}
	return s.in.ReadByte()
}

// skip reads the next byte if it is c, and reports whether it was.
func (s *scanner) skip(c byte) bool {
	next, _ := s.in.Peek(1) // the next read fails, too
	if len(next) == 0 || next[0] != c {
		return false
	}
	_, _ = s.in.Discard(1) // it is buffered
	return true
}

// isBlank reports whether a row has nothing but white space.
func isBlank(row []Field) bool {
	for _, f := range row {
		if strings.TrimSpace(f.Text) != "" {
			return false
		}
	}
	return true
}
