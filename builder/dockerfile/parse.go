package dockerfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// instruction is a line of a Dockerfile, with the lines that continue it.
type instruction struct {
	line    int
	keyword string            // in upper case
	flags   map[string]string // without their dashes
	mounts  []string          // the values of --mount
	without []string          // the values of --exclude
	text    string            // what follows the flags
	// documents has the lines of its here-documents, with their delimiters.
	documents []string
}

var (
	escapeDirective = regexp.MustCompile("(?i)^(#.*=.*\n)*#\\s*escape\\s*=\\s*`")
	hereDocument    = regexp.MustCompile(`^\d*<<-?["']?([A-Za-z_][\w.-]*)["']?$`)
	// word matches up to the next space that is not quoted, escaped or in a variable.
	word = regexp.MustCompile(`(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|\$\{[^}]*\}|\S)+`)
)

func parse(text string) (all []instruction, _ error) {
	escape := `\`
	if escapeDirective.MatchString(text) {
		escape = "`"
	}
	lines := strings.Split(text, "\n")
	for n := 0; n < len(lines); {
		var i instruction
		var whole strings.Builder
		for more := true; more && n < len(lines); n++ {
			if bare := strings.TrimSpace(lines[n]); bare == "" || bare[0] == '#' {
				continue
			}
			if i.line == 0 {
				i.line = n + 1
			}
			var part string
			part, more = strings.CutSuffix(strings.TrimRight(lines[n], " \t"), escape)
			whole.WriteString(part)
		}
		if i.split(whole.String()); i.keyword == "" {
			continue
		}
		for _, end := range i.delimiters() {
			last := slices.IndexFunc(lines[n:], func(line string) bool { return strings.TrimLeft(line, "\t") == end })
			if last < 0 {
				return nil, fmt.Errorf("line %d: no line ends the here-document %s", i.line, end)
			}
			i.documents, n = append(i.documents, lines[n:n+last+1]...), n+last+1
		}
		all = append(all, i)
	}
	return all, nil
}

func (i *instruction) split(line string) {
	first, rest := cutWord(line)
	i.keyword, i.flags = strings.ToUpper(first), map[string]string{}
	for i.keyword != "CMD" && strings.HasPrefix(rest, "--") {
		first, rest = cutWord(rest)
		name, value, _ := strings.Cut(first[2:], "=")
		i.flags[name] = value
		switch name {
		case "mount":
			i.mounts = append(i.mounts, value)
		case "exclude":
			i.without = append(i.without, value)
		}
	}
	i.text = rest
}

func (i *instruction) delimiters() (all []string) {
	if i.keyword != "RUN" && i.keyword != "COPY" && i.keyword != "ADD" {
		return nil
	}
	for _, w := range word.FindAllString(i.text, -1) {
		if match := hereDocument.FindStringSubmatch(w); match != nil {
			all = append(all, match[1])
		}
	}
	return all
}

// list returns the arguments of an instruction, and reports whether they are in JSON.
func (i *instruction) list() (words []string, isJSON bool) {
	if json.Unmarshal([]byte(i.text), &words) == nil {
		return words, true
	}
	return word.FindAllString(i.text, -1), false
}

// command returns what RUN, CMD or ENTRYPOINT executes.
func (i *instruction) command() []string {
	if words, isJSON := i.list(); isJSON {
		return words
	}
	lines := append([]string{i.text}, i.documents...)
	if len(i.documents) > 0 && hereDocument.MatchString(i.text) {
		lines = i.documents[:len(i.documents)-1]
	}
	return []string{"/bin/sh", "-c", strings.Join(lines, "\n")}
}

func cutWord(text string) (first, rest string) {
	text = strings.TrimSpace(text)
	if n := strings.IndexFunc(text, unicode.IsSpace); n >= 0 {
		return text[:n], strings.TrimSpace(text[n:])
	}
	return text, ""
}

// piece matches a part of a word that substitute treats as one.
var piece = regexp.MustCompile(`\\.|\$\w+|\$\{(?:[^{}]|\{[^{}]*\})*\}|.`)

// substitute replaces the variables of a word, and removes its quotes. Unlike in a shell,
// characters such as & and ( have no meaning.
func (v variables) substitute(text string) string {
	var out strings.Builder
	quote := ""
	for _, p := range piece.FindAllString(text, -1) {
		switch {
		case out.Len() > maxValue:
			return Unknown
		case p == quote:
			quote = ""
		case quote == "'":
			out.WriteString(p)
		case quote == "" && (p == `"` || p == "'"):
			quote = p
		case len(p) > 1 && p[0] == '\\' && (quote == "" || strings.ContainsAny(p[1:2], `"$\`)):
			out.WriteString(p[1:])
		case len(p) > 1 && p[0] == '$':
			out.WriteString(v.valueOf(p))
		default:
			out.WriteString(p)
		}
	}
	return out.String()
}
