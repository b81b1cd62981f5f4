package sqltext

import (
	"regexp"
	"slices"
	"strings"
)

// The dialects that differ from SQLite, as package capability names them.
const (
	postgres = "postgres"
	mysql    = "mysql"
)

type kind int

const (
	space   kind = iota // also a comment
	word                // a keyword, a name without quotes or a parameter
	name                // a name in quotes
	literal             // text, a blob or a number
	symbol
)

// token is a piece of SQL text.
type token struct {
	kind kind
	size int
	// closer is what a quote or comment lacks at the end of the text; empty if it is complete.
	closer string
}

var (
	dollarQuote = regexp.MustCompile(`^\$([A-Za-z_]\w*)?\$`)
	number      = regexp.MustCompile(`^(\.?\d([eE][+-]\d|[\w.])*)`)
)

// first returns the token at the start of text, which is not empty.
func first(text, dialect string) token {
	c := text[0]
	prefixed := len(text) > 1 && text[1] == '\''
	switch {
	case strings.IndexByte(" \t\r\n\f\v", c) >= 0:
		return token{kind: space, size: 1}
	case strings.HasPrefix(text, "--"), c == '#' && dialect == mysql:
		line, _, _ := strings.Cut(text, "\n")
		return token{kind: space, size: len(line)}
	case strings.HasPrefix(text, "/*!") && dialect == mysql: // MySQL runs what is in it
		return enclosed(literal, text, 2, "*/", false)
	case strings.HasPrefix(text, "/*"):
		return enclosed(space, text, 2, "*/", false)
	case c == '\'', c == '"' && dialect == mysql:
		return enclosed(literal, text, 1, text[:1], dialect == mysql)
	case prefixed && c|0x20 == 'x':
		return enclosed(literal, text, 2, "'", false)
	case prefixed && c|0x20 == 'e' && dialect == postgres:
		return enclosed(literal, text, 2, "'", true)
	case c == '"', c == '`' && dialect != postgres:
		return enclosed(name, text, 1, text[:1], false)
	case c == '[' && dialect != postgres && dialect != mysql:
		return enclosed(name, text, 1, "]", false)
	case c == '$' && dialect == postgres && dollarQuote.MatchString(text):
		quote := dollarQuote.FindString(text)
		return enclosed(literal, text, len(quote), quote, false)
	case isDigit(c), c == '.' && len(text) > 1 && isDigit(text[1]):
		return token{kind: literal, size: len(number.FindString(text))}
	case inWord(c), c == '?':
		size := 1
		for size < len(text) && inWord(text[size]) {
			size++
		}
		return token{kind: word, size: size}
	}
	return token{kind: symbol, size: 1}
}

// enclosed returns a token whose content begins at start. With escapes, a backslash hides the next
// character.
func enclosed(k kind, text string, start int, closer string, escapes bool) token {
	doubles := len(closer) == 1 && closer != "]"
	for at := start; at < len(text); at++ {
		switch {
		case escapes && text[at] == '\\':
			at++
		case text[at] != closer[0] || !strings.HasPrefix(text[at:], closer):
		case doubles && strings.HasPrefix(text[at+1:], closer):
			at++
		default:
			return token{kind: k, size: at + len(closer)}
		}
	}
	return token{kind: k, size: len(text), closer: closer}
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func inWord(c byte) bool {
	return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c == '$' || c >= 0x80
}

// Redact returns a statement of SQLite on one line, without comments, and with a question mark in
// place of each value. The text may be cut off anywhere.
//
// With lenient syntax, SQLite takes an unknown name in double quotes for a value. So those stay
// only where no value can be: beside a dot, and after words such as FROM.
func Redact(text string) string { return redact(text, true) }

// Shape is like [Redact], but keeps all that is in double quotes.
func Shape(text string) string { return redact(text, false) }

// beforeName has the tokens that only a name can follow, except in IS DISTINCT FROM.
var beforeName = []string{".", "from", "into", "join", "table", "update"}

func redact(text string, doubleQuoted bool) string {
	var before, last string
	var b strings.Builder
	for gap := false; text != ""; {
		t := first(text, "")
		piece := text[:t.size]
		text = text[t.size:]
		if t.kind == space {
			gap = b.Len() > 0
			continue
		}
		if gap {
			b.WriteByte(' ')
		}
		isName := slices.Contains(beforeName, last) && before != "distinct" || strings.HasPrefix(text, ".")
		if gap = false; t.kind == literal || doubleQuoted && piece[0] == '"' && !isName {
			piece = "?"
		}
		before, last = last, strings.ToLower(piece)
		b.WriteString(piece)
	}
	return strings.ToValidUTF8(b.String(), "\uFFFD")
}
