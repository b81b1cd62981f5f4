package spin

import (
	"errors"
	"path"
	"regexp"
	"strings"
)

// Spin's patterns have *, **, ?, [a-z] and [!a-z]. Unlike in Go's libraries, braces and backslashes
// are plain text, and * may match a slash.

// globPart matches one wildcard, or text without any.
var globPart = regexp.MustCompile(`\*\*/?|[*?]|\[!?.[^\]]*\]|\[|[^*?\[]+`)

// compileGlob returns an expression for the paths that match a pattern. char is the expression for
// a character that * and ? match.
func compileGlob(pattern, char string) (*regexp.Regexp, error) {
	expression := globPart.ReplaceAllStringFunc(strings.TrimPrefix(pattern, "./"), func(part string) string {
		switch {
		case part == "**/":
			return "(?:.*/)?"
		case part == "**":
			return ".*"
		case part == "*":
			return char + "*"
		case part == "?":
			return char
		case part == "[":
			return part // it is not closed, so the expression is invalid
		case strings.HasPrefix(part, "[!"):
			return "[^/" + regexp.QuoteMeta(part[2:len(part)-1]) + "]"
		case part[0] == '[':
			return "[" + regexp.QuoteMeta(part[1:len(part)-1]) + "]"
		}
		return regexp.QuoteMeta(part)
	})
	glob, err := regexp.Compile("(?s)^" + expression + "$")
	if err != nil {
		return nil, errors.New("the pattern is invalid; [ and ] enclose characters, such as [a-z], and [[] is a bracket")
	}
	return glob, nil
}

// globRoot returns the directory in front of a pattern's first wildcard. A path without wildcards
// stays as it is.
func globRoot(pattern string) string {
	if at := strings.IndexAny(pattern, "*?["); at >= 0 {
		return path.Dir(pattern[:at] + "x")
	}
	return pattern
}
