package jshtml

import (
	"bytes"
	"io"
	"regexp"
	"strings"

	"golang.org/x/net/html"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that rewriting.ts declares.
var Functions = native.Functions{"htmlTokens": tokens}

// holdsText matches the elements in which only their own end tag is markup.
var holdsText = regexp.MustCompile(`^(iframe|noembed|noframes|noscript|plaintext|script|style|textarea|title|xmp)$`)

// yielding is input that lets other guests compute during a long token.
type yielding struct {
	from io.Reader
	run  *native.Run
}

func (y yielding) Read(p []byte) (int, error) {
	y.run.Yield()
	return y.from.Read(p[:min(len(p), 32<<10)])
}

// tokens takes text, and whether it is the last. It returns each Token of rewriting.ts that further
// text can't change.
func tokens(c *native.Call) (any, error) {
	z, last := html.NewTokenizer(yielding{strings.NewReader(c.Text(0)), c.Run}), c.Bool(1)
	all, sure, left, inText := [][3]any{}, 0, len(c.Text(0)), false
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		raw := string(z.Raw())
		name, _ := z.TagName()
		if left -= len(raw); left == 0 && !last && !isComplete(kind, raw) {
			break
		}
		switch kind {
		case html.StartTagToken:
			inText = holdsText.Match(name)
		case html.SelfClosingTagToken: // such as <title/> in SVG
			if inText = bytes.Equal(name, []byte("script")); !inText {
				z.NextIsNotRawText()
			}
		default:
			inText = inText && kind == html.TextToken
		}
		if all = append(all, [3]any{kind.String(), raw, string(name)}); !inText || last {
			sure = len(all)
		}
		c.Grown(len(all) * 128)
	}
	return native.AsJSON(all[:sure])
}

// isComplete reports whether a token at the end of the input stays what it is.
func isComplete(kind html.TokenType, raw string) bool {
	switch {
	case kind == html.TextToken:
		return !strings.Contains(raw[max(len(raw)-2, 0):], "<")
	case strings.HasPrefix(raw, "<!--"):
		return strings.HasSuffix(raw, "-->")
	}
	return strings.HasSuffix(raw, ">")
}
