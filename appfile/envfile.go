package appfile

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// variableStart matches a line up to its value.
var variableStart = regexp.MustCompile(`^\s*(?:export\s+)?([\w.-]+)(?:\s*=|:\s)\s*`)

// ParseEnv is like [ScanEnv], but a skipped line is an error. It may be a variable with a typo, or
// the rest of a key.
func ParseEnv(name string, raw []byte) (map[string]string, error) {
	all, skipped, err := ScanEnv(name, raw)
	if len(skipped) > 0 {
		return nil, Problems{{skipped[0], `write KEY=VALUE, KEY="VALUE" or a # comment; a value with several lines needs quotes`}}
	}
	return all, err
}

// ScanEnv reads variables as the package dotenv of Node.js does. The libraries for Go differ from
// that in escapes, comments and dollar signs. It also returns the places of the lines that it has
// skipped, other than comments. The error is of the type [Problems], and never quotes the file.
func ScanEnv(name string, raw []byte) (variables map[string]string, skipped []Place, err error) {
	all := textfile.Lines(raw)
	variables = map[string]string{}
	for text, at := all, (Place{File: name, Line: 1, Column: 1}); text != ""; {
		line, rest, _ := strings.Cut(text, "\n")
		if m := variableStart.FindStringSubmatch(line); m != nil {
			if variables[m[1]], rest = cutValue(text[len(m[0]):]); !utf8.ValidString(variables[m[1]]) {
				return nil, nil, Problems{{Place: at, Message: "this is not UTF-8; save the file as UTF-8"}}
			}
		} else if !isComment(line) {
			skipped = append(skipped, at)
		}
		text, at.Line = rest, at.Line+strings.Count(text[:len(text)-len(rest)], "\n")
	}
	return variables, skipped, nil
}

// cutValue returns the value at the start of a text, and the lines after it.
func cutValue(text string) (value, rest string) {
	line, rest, _ := strings.Cut(text, "\n")
	value, _, _ = strings.Cut(line, "#")
	if value = strings.TrimSpace(value); strings.IndexAny(value, "'\"`") != 0 {
		return value, rest
	}
	quote := value[0]
	for end := 1; end < len(text); end++ { // quotes hold # and newlines, if only a comment follows them
		if text[end] != quote {
			continue
		}
		if after, next, _ := strings.Cut(text[end+1:], "\n"); isComment(after) {
			value, rest = text[:end+1], next
		}
		if text[end-1] != '\\' {
			break
		}
	}
	if len(value) > 1 && value[len(value)-1] == quote {
		value = value[1 : len(value)-1]
	}
	if quote == '"' {
		value = strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(value)
	}
	return value, rest
}

func isComment(line string) bool {
	line = strings.TrimSpace(line)
	return line == "" || line[0] == '#'
}
