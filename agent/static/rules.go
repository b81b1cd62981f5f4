package static

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// The limits of _redirects and of _headers. Netlify and Cloudflare Pages allow fewer rules.
const (
	maxRuleBytes = 2 << 20
	maxRuleLines = 20_000
)

// readRules calls take for each line of a file that is neither empty nor a comment. It notes the
// errors of take. A file that doesn't exist has no lines.
func (s *Site) readRules(name string, take func(line string) error) error {
	found, ok := fileIn(s.image, name)
	if !ok {
		return nil
	}
	s.ruleFiles = append(s.ruleFiles, found.Found)
	if found.Size() > maxRuleBytes {
		s.unsupported = append(s.unsupported, fmt.Sprintf("%s is larger than %d MiB; remove some rules", name, maxRuleBytes>>20))
		return nil
	}
	text, err := io.ReadAll(found.Content())
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	for n, line := range strings.Split(strings.ToValidUTF8(textfile.Lines(text), "\uFFFD"), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if n >= maxRuleLines {
			s.unsupported = append(s.unsupported, fmt.Sprintf("%s has more than %d lines; remove some rules", name, maxRuleLines))
			break
		}
		if err := take(line); errors.Is(err, errHidesAll) {
			s.ignored = append(s.ignored, fmt.Sprintf("%s:%d is ignored: %s", name, n+1, err))
		} else if err != nil {
			s.unsupported = append(s.unsupported, fmt.Sprintf("%s:%d: %s", name, n+1, err))
		}
	}
	return nil
}

// pattern selects requests by their path, or by their URL. A slash at the end makes no difference.
type pattern struct {
	whole  bool           // it begins with a scheme and a host
	prefix string         // what all matches begin with
	re     *regexp.Regexp // nil if there is nothing after the prefix
	// texts stand between the wildcards. Looking for them is much faster than re.
	texts []string
}

// values holds what the * and the placeholders of a pattern have matched, by name.
type values map[string]string

var (
	absoluteURL = regexp.MustCompile(`^(?i)https?://[^/]*`)
	placeholder = regexp.MustCompile(`:[A-Za-z]\w*`)
	// wildcard also matches the slash before a last star, because /blog/* includes /blog.
	wildcard = regexp.MustCompile(`/\*$|\*|` + placeholder.String())
)

func isPathOrURL(text string) bool {
	return strings.HasPrefix(text, "/") || absoluteURL.MatchString(text)
}

func parsePattern(text string) (p pattern, err error) {
	if !isPathOrURL(text) || strings.ContainsAny(text, "? \t") {
		return p, errors.New("a rule begins with a path such as /old or /blog/*, without a query")
	}
	origin := absoluteURL.FindString(text)
	text = strings.TrimSuffix(strings.ToLower(origin)+text[len(origin):], "/")
	p.whole, p.prefix = origin != "", unescaped(text)
	expression, done := "(?s)^", 0
	for n, at := range wildcard.FindAllStringIndex(text, -1) {
		if n == 0 {
			p.prefix = unescaped(text[:at[0]])
		}
		p.texts = append(p.texts, unescaped(text[done:at[0]]))
		expression += regexp.QuoteMeta(p.texts[n])
		switch word := text[at[0]:at[1]]; word {
		case "/*":
			expression += "(?:/(?P<splat>.*))?"
		case "*":
			expression += "(?P<splat>.*)"
		default:
			expression += "(?P<" + word[1:] + ">[^/]+)"
		}
		done = at[1]
	}
	if done > 0 {
		p.texts = append(p.texts, unescaped(text[done:]))
		p.re, err = regexp.Compile(expression + regexp.QuoteMeta(unescaped(text[done:])) + "/?$")
	}
	return p, err
}

// unescaped returns a part of a path in the form that patterns compare.
func unescaped(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	return norm.NFC.String(strings.ToValidUTF8(text, "\uFFFD"))
}

// subject is what patterns see of a request.
type subject struct{ path, url string }

func (q request) subject() subject {
	path := norm.NFC.String(q.path)
	if q.slash && path != "/" {
		path += "/"
	}
	return subject{path, q.URL.Scheme + "://" + strings.ToLower(q.URL.Hostname()) + q.base + path}
}

func (p pattern) match(s subject) (values, bool) {
	text := s.path
	if p.whole {
		text = s.url
	}
	rest, ok := strings.CutPrefix(text, p.prefix)
	if !ok || p.re == nil {
		return nil, ok && (rest == "" || rest == "/")
	}
	for _, want := range p.texts[1:] { // the first one is the prefix
		if _, rest, ok = strings.Cut(rest, want); !ok {
			return nil, false
		}
	}
	matched := p.re.FindStringSubmatch(text)
	if matched == nil {
		return nil, false
	}
	all := values{}
	for n, name := range p.re.SubexpNames() {
		all[name] = matched[n]
	}
	return all, true
}

// fill replaces the placeholders in a text. Clients choose the values, so it escapes them.
func (v values) fill(text string) string {
	if len(v) == 0 {
		return text
	}
	return placeholder.ReplaceAllStringFunc(text, func(word string) string {
		value, ok := v[word[1:]]
		if !ok {
			return word
		}
		return strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(value))
	})
}
