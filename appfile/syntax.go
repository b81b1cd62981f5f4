package appfile

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

var (
	// lineStart matches the indentation of a line, with its key or dash and the space after that.
	lineStart   = regexp.MustCompile(`(?m)^[ \t\x{a0}]*(?:(?:[\w.-]+:|-)[ \t\x{a0}]+)?`)
	tabIndent   = regexp.MustCompile(`(?m)^\t+`)
	spaceIndent = regexp.MustCompile(`(?m)^\t* +\t*[^\s#]`)
	blankLine   = regexp.MustCompile(`(?m)^[ \t]+(#.*)?$`)
	topKey      = regexp.MustCompile(`(?m)^[\s{]*["']?(app|components)["']?\s*:(\s|$)`)
)

// Is reports whether a text is meant to be an app file, even if it has mistakes. The configuration
// file of a node often has the same name.
func Is(text []byte) bool {
	var keys map[string]any
	if yaml.Unmarshal(text, &keys) == nil {
		_, app := keys["app"]
		_, components := keys["components"]
		return app || components
	}
	return topKey.Match(text)
}

// load parses YAML. It also accepts indentation with tabs, or with the no-break spaces of web
// pages. The node is nil for an empty file.
func load(name string, raw []byte) (*yaml.Node, error) {
	plainSpaces := func(s string) string { return strings.ReplaceAll(s, "\u00a0", " ") }
	text := lineStart.ReplaceAllStringFunc(textfile.Lines(raw), plainSpaces)
	if err := checkEncoding(name, text); err != nil {
		return nil, err
	}
	root, err := document(text)
	if err != nil && strings.Contains(text, "\t") {
		spaces := func(s string) string { return strings.ReplaceAll(s, "\t", " ") }
		if text = blankLine.ReplaceAllStringFunc(text, spaces); !spaceIndent.MatchString(text) {
			text = tabIndent.ReplaceAllStringFunc(text, spaces)
		}
		root, err = document(text)
	}
	if err != nil {
		return nil, Problems{explain(name, strings.Split(text, "\n"), err)}
	}
	return root, nil
}

func checkEncoding(name, text string) error {
	for n, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) {
			column := 1 + utf8.RuneCountInString(line[:strings.IndexRune(line, utf8.RuneError)])
			return Problems{{Place{name, n + 1, column}, "this character is not UTF-8; save the file as UTF-8"}}
		}
	}
	return nil
}

// document returns the only YAML document that is not empty.
func document(text string) (root *yaml.Node, err error) {
	loader, err := yaml.NewLoader(strings.NewReader(text))
	for err == nil {
		var next yaml.Node
		switch err = loader.Load(&next); {
		case err != nil || len(next.Content) == 0 || isNull(next.Content[0]):
		case root != nil:
			err = &yaml.LoadError{Mark: yaml.Mark{Line: next.Line}, Message: "a second document begins; give each app its own file"}
		default:
			root = next.Content[0]
		}
	}
	if errors.Is(err, io.EOF) {
		return root, nil
	}
	return nil, err
}

// hints explain the usual reasons why a line is not YAML.
var hints = []struct {
	line *regexp.Regexp
	hint string
}{
	{regexp.MustCompile(`^ *\t`), "the file is indented with both tabs and spaces; use only one of them"},
	{regexp.MustCompile(`[\[{](?:.*[\s,])?[^"'\s]*(\$\{[^}]*\})`), `inside [ ] and { }, put quotes around variables: "$1"`},
	{regexp.MustCompile("^\\s*(?:[\\w.-]+:|-)\\s+((?:[@%`]|\\*\\W|[^\"'\\[{\\s].*: ).*?)\\s*(?: #.*)?$"),
		`put quotes around the value: '$1'`},
	{regexp.MustCompile(`"[^"]*\\[^"]*"`), `a backslash between double quotes is special; use 'single quotes'`},
	{regexp.MustCompile(`^\s*([\w.-]+)(?::\S|\s*=)`), `write "$1: VALUE", with a colon and a space`},
}

// explain turns an error of the YAML library into a problem.
func explain(name string, lines []string, err error) Problem {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return Problem{Place{name, 1, 1}, "invalid YAML: " + err.Error()}
	}
	at := Place{name, max(e.Mark.Line, 1), max(e.Mark.Column, 1)}
	for _, n := range []int{at.Line, e.ContextMark.Line, at.Line - 1} { // the library may notice a mistake late
		if hint := hintFor(lines, n); hint != "" {
			if n != at.Line {
				at.Line, at.Column = n, 1+len(lines[n-1])-len(strings.TrimLeft(lines[n-1], " \t"))
			}
			return Problem{at, "invalid YAML: " + hint}
		}
	}
	if e.ContextMsg != "" {
		return Problem{at, fmt.Sprintf("invalid YAML: %s %s from line %d; check indentation, quotes and brackets",
			e.Message, e.ContextMsg, max(e.ContextMark.Line, 1))}
	}
	if strings.Contains(e.Message, "not allowed in this context") {
		return Problem{at, "invalid YAML: " + e.Message + "; check the indentation, and the colon in the line above"}
	}
	return Problem{at, "invalid YAML: " + e.Message}
}

func hintFor(lines []string, n int) string {
	if n < 1 || n > len(lines) {
		return ""
	}
	line := lines[n-1]
	if alone, err := document(line); err == nil && (alone == nil || alone.Kind != yaml.ScalarNode) && !strings.Contains(line, "\t") {
		return ""
	}
	for _, h := range hints {
		if match := h.line.FindStringSubmatchIndex(line); match != nil {
			return string(h.line.ExpandString(nil, h.hint, line, match))
		}
	}
	return ""
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }
