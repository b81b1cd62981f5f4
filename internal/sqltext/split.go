package sqltext

import (
	"slices"
	"strings"
)

// Statement is a statement of a script.
type Statement struct {
	Text string // without the comments before it
	Line int    // where it begins, from 1
}

// Split returns the statements of a whole script. The last one needs no semicolon.
func Split(dialect, script string) (all []Statement) {
	s := Splitter{Dialect: dialect}
	for line := range strings.SplitSeq(script, "\n") {
		all = append(all, s.Add(line)...)
	}
	return append(all, s.Rest()...)
}

// Splitter collects the lines of a script, and returns its statements.
type Splitter struct {
	Dialect string // "postgres", "mysql", or anything else for SQLite

	lines   int
	text    strings.Builder // what has not been returned yet
	scanned int             // bytes of text whose tokens are known
	closer  string          // of the incomplete token after them
	start   int             // where the statement begins in text, if line is set
	line    int             // of the incomplete statement; 0 if there is none
	body    body
}

// Add takes the next line, without its newline, and returns the statements that end in it.
func (s *Splitter) Add(line string) (complete []Statement) {
	s.lines++
	s.text.WriteString(line)
	s.text.WriteByte('\n')
	if !strings.Contains(line, s.closer) { // so a long value isn't scanned again for each of its lines
		return nil
	}
	text := s.text.String()
	for s.closer = ""; s.scanned < len(text); {
		t := first(text[s.scanned:], s.Dialect)
		piece := text[s.scanned:][:t.size]
		if s.line == 0 && t.kind != space && piece != ";" {
			s.start, s.line, s.body = s.scanned, s.lines, body{}
		}
		if s.closer = t.closer; s.closer != "" {
			break
		}
		s.scanned += t.size
		if s.line != 0 && t.kind != space && s.body.ends(piece, s.Dialect) {
			complete = append(complete, Statement{text[s.start:s.scanned], s.line})
			s.line = 0
		}
	}
	if !s.Pending() {
		s.reset()
	}
	return complete
}

// Skip counts a line that is not SQL.
func (s *Splitter) Skip() { s.lines++ }

// Lines returns the number of lines so far.
func (s *Splitter) Lines() int { return s.lines }

// Pending reports whether a statement or a comment is incomplete.
func (s *Splitter) Pending() bool { return s.line != 0 || s.closer != "" }

// Size returns the bytes of what is incomplete, and the line where it begins.
func (s *Splitter) Size() (bytes, line int) {
	if s.line == 0 {
		return s.text.Len(), s.lines
	}
	return s.text.Len() - s.start, s.line
}

// Rest returns the incomplete statement, if there is one, and forgets it.
func (s *Splitter) Rest() (rest []Statement) {
	if s.line != 0 {
		rest = append(rest, Statement{strings.TrimSpace(s.text.String()[s.start:]), s.line})
	}
	s.reset()
	return rest
}

func (s *Splitter) reset() { *s = Splitter{Dialect: s.Dialect, lines: s.lines} }

// body follows the tokens of a statement, to tell its last semicolon from those in the body of a
// trigger or routine. Such a body ends with "; END;". Blocks inside of it, which SQLite doesn't
// have, end like that, too.
type body struct {
	tokens   int
	creates  bool      // the statement begins with CREATE
	known    bool      // the kind of what it creates has been read
	routine  bool      // and that may have a body
	depth    int       // of BEGIN
	previous [2]string // the last two tokens
}

// ends takes the next token, and reports whether it ends the statement.
func (b *body) ends(token, dialect string) bool {
	b.tokens++
	if b.creates = b.creates || b.tokens == 1 && strings.EqualFold(token, "CREATE"); !b.creates {
		return token == ";"
	}
	token = strings.ToUpper(token)
	before := b.previous
	b.previous = [2]string{before[1], token}
	switch {
	case token == ";":
		if before[1] == "END" && (before[0] == ";" || before[0] == "BEGIN") {
			b.depth--
		}
		return b.depth <= 0
	case !b.known:
		b.routine = slices.Contains([]string{"TRIGGER", "FUNCTION", "PROCEDURE", "EVENT"}, token)
		b.known = b.routine || slices.Contains([]string{"TABLE", "INDEX", "VIEW"}, token)
	case !b.routine:
	case dialect == postgres && token == "ATOMIC" && before[1] == "BEGIN",
		dialect != postgres && token == "BEGIN" && b.depth == 0:
		b.depth = 1
	case dialect == mysql && token == "BEGIN" && before[1] != ".":
		b.depth++
	}
	return false
}
