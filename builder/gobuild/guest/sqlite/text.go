package sqlite

import (
	"strconv"
	"strings"
)

// maxParameters is SQLite's limit. The node rejects a statement with a larger number.
const maxParameters = 32766

// Statement is one statement of a text.
type Statement struct {
	// Parameters is their number. names is nil if all are plain question marks.
	Parameters int
	names      map[int]string
	positions  map[string]int

	// text takes one argument for each parameter, in their order. Nodes take $2 for the second
	// argument, so such a name is replaced unless it is the second parameter.
	text       string
	renumbered bool
	verb       string // the first word, in upper case
}

// Name returns the name of the parameter at a position from 1, with its prefix, or "".
func (s *Statement) Name(position int) string { return s.names[position] }

// HasNames reports whether a parameter has a name or a number.
func (s *Statement) HasNames() bool { return s.names != nil }

// changesRows reports whether the statement may set the result of changes().
func (s *Statement) changesRows() bool {
	return s.verb == "INSERT" || s.verb == "UPDATE" || s.verb == "DELETE" || s.verb == "REPLACE" || s.verb == "WITH"
}

// split returns the statements of a text.
func split(text string) (all []Statement) {
	for text = skipGap(text); text != ""; text = skipGap(text) {
		var s Statement
		text = s.read(text)
		all = append(all, s)
	}
	return all
}

// marks has the bytes that may begin a quote, a comment or a parameter, or end a statement. Each
// call scans its text, and guests are slow at that.
var marks = [256]bool{
	'\'': true, '"': true, '`': true, '[': true, '-': true, '/': true, ';': true, '?': true, ':': true, '@': true, '$': true,
}

// read takes the statement at the start of a text, and returns the rest.
func (s *Statement) read(text string) (rest string) {
	s.verb, _ = firstWord(text)
	inBody := (s.verb == "CREATE" || s.verb == "EXPLAIN") && createsTrigger(text)
	var rewritten []byte
	copied := 0
	for at := 0; at < len(text); {
		c := text[at]
		if at++; !marks[c] {
			continue
		}
		switch start := at - 1; c {
		case '[':
			c = ']'
			fallthrough
		case '\'', '"', '`':
			for at < len(text) && text[at] != c {
				at++
			}
			at++
		case '-', '/':
			if after, is := skipComment(text[start:]); is && after == "" { // it could hide a statement that is appended
				text = text[:start]
			} else if is {
				at = len(text) - len(after)
			}
		case ';':
			if inBody {
				word, _ := firstWord(text[at:])
				inBody = word != "END"
			} else {
				text, rest = text[:at], text[at:]
			}
		default:
			if c == '$' && start > 0 && inName(text[start-1]) {
				continue
			}
			at = start + parameterSize(text[start:])
			if other := s.add(text[start:at]); other != "" {
				rewritten, copied = append(append(rewritten, text[copied:start]...), other...), at
			}
		}
	}
	s.text, s.renumbered = string(rewritten)+text[copied:], copied > 0
	return rest
}

// add numbers a parameter as SQLite does. It returns its replacement in the text, or "".
func (s *Statement) add(name string) (replacement string) {
	if name == "?" {
		s.Parameters++
	}
	if len(name) == 1 {
		return ""
	}
	position, known := s.positions[name]
	if name[0] == '?' {
		if position, _ = strconv.Atoi(name[1:]); position > maxParameters {
			return ""
		}
	} else if !known {
		position = s.Parameters + 1
	}
	if s.Parameters = max(s.Parameters, position); s.names == nil {
		s.names, s.positions = map[int]string{}, map[string]int{}
	}
	if s.names[position] == "" {
		s.names[position], s.positions[name] = name, position
	}
	if isDigit(name[1]) && name[1:] != strconv.Itoa(position) {
		return "?" + strconv.Itoa(position)
	}
	return ""
}

// parameterSize returns the bytes of the parameter at the start of a text.
func parameterSize(text string) int {
	for size, named := 1, text[0] != '?'; ; {
		switch {
		case size < len(text) && (isDigit(text[size]) || named && inName(text[size])):
			size++
		case named && strings.HasPrefix(text[size:], "::"):
			size += 2
		default:
			return size
		}
	}
}

// createsTrigger reports whether a statement has a body with semicolons.
func createsTrigger(text string) bool {
	switch word, rest := firstWord(text); word {
	case "EXPLAIN", "QUERY", "PLAN", "CREATE", "TEMP", "TEMPORARY":
		return createsTrigger(rest)
	default:
		return word == "TRIGGER"
	}
}

// firstWord returns the first word of a text in upper case, and what follows it.
func firstWord(text string) (word, rest string) {
	text = skipGap(text)
	size := 0
	for size < len(text) && inName(text[size]) {
		size++
	}
	return strings.ToUpper(text[:size]), text[size:]
}

// skipGap removes the spaces, comments and semicolons at the start of a text.
func skipGap(text string) string {
	for more := true; more && text != ""; {
		switch text[0] {
		case ' ', '\t', '\r', '\n', '\f', ';':
			text = text[1:]
		case '-', '/':
			text, more = skipComment(text)
		default:
			text, more = strings.CutPrefix(text, "\uFEFF")
		}
	}
	return text
}

func skipComment(text string) (rest string, found bool) {
	switch {
	case strings.HasPrefix(text, "--"):
		_, rest, _ = strings.Cut(text, "\n")
	case strings.HasPrefix(text, "/*"):
		_, rest, _ = strings.Cut(text[2:], "*/")
	default:
		return text, false
	}
	return rest, true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func inName(c byte) bool {
	return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c == '$' || c >= 0x80
}
