package agent

import (
	"fmt"
	"strings"
	"testing"
)

func TestMaskHidesValuesAndTheirLines(t *testing.T) {
	long := strings.Repeat("k", 2*longestMasked+1)
	m := (*mask)(nil).with([]string{"earlier"}).with([]string{"true", "abcdef", "abcdefgh", "{\r\n  first line\r\n}", long})
	for text, want := range map[string]string{
		"true {}":            "true {}",
		"abcdefgh, abcdef":   "[secret], [secret]",
		"key:   first line":  "key:   [secret]",
		"an earlier request": "an [secret] request",
		long:                 "[secret][secret]",
	} {
		if got := m.hide(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	for n := range 100 {
		m = m.with([]string{fmt.Sprint("value ", n)})
	}
	if len(m.ages) != maskedChanges {
		t.Errorf("the mask has grown to %d values", len(m.ages))
	}
}

func TestMaskHidesEscapedValuesInURLs(t *testing.T) {
	m := (*mask)(nil).with([]string{"12:a+b/c", "two words"})
	for uri, want := range map[string]string{
		"/hook/12:a+b/c?a=%20":    "/hook/[secret]?a=%20",
		"/a%0Ab/12%3aa+b%2Fc":     "/a%0Ab/[secret]",
		"/?a=%&key=two+words&b=1": "/?a=%&key=[secret]&b=1",
		"/a%2Fb?c=d+e":            "/a%2Fb?c=d+e",
	} {
		if got := m.hideURL(uri); got != want {
			t.Errorf("%q became %q, want %q", uri, got, want)
		}
	}
}
