package man

import (
	"strings"
	"testing"
)

func TestTextIsEscapedForRoff(t *testing.T) {
	for text, want := range map[string]string{
		".SH not a heading":          `\&.SH not a heading`,
		"a\n'so' it is":              "a\n\\&'so' it is",
		`C:\n --addr`:                `C:\en \-\-addr`,
		"type `wasmatrix ps -a`":     `type \fBwasmatrix ps \-a\fR`,
		"one\ntwo\n\n    $ a\n    b": "one\ntwo\n.PP\n.RS 4\n.nf\n$ a\nb\n.fi\n.RE",
	} {
		if got := strings.TrimSuffix(prose(text), "\n"); got != want {
			t.Errorf("prose(%q) = %q, want %q", text, got, want)
		}
	}
}
