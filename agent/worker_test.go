package agent

import (
	"strings"
	"testing"
	"time"
)

func TestLastWordsExplainAFailure(t *testing.T) {
	for printed, want := range map[string]string{
		"":                                "",
		"starting\r\nno such photo\r\n\n": "no such photo",
		"first\nwithout an end":           "without an end",
		"log\npanic: boom\n\ngoroutine 1 [running]:\nmain.main()\n\tmain.go:5\n":          "panic: boom",
		"thread 'main' panicked at a.rs:1:1:\nboom\nnote: run with `RUST_BACKTRACE=1`\n":  "thread 'main' panicked at a.rs:1:1: boom",
		"log\nTraceback (most recent call last):\n  File a\nKeyError: 'a'\n":              "KeyError: 'a'",
		"\x1b[31mError:\x1b[0m no\n\nCaused by:\n    full\nstack backtrace:\n  0: main\n": "Error: no Caused by: full",
		strings.Repeat("x", 3*longestHeld) + "\n":                                         strings.Repeat("x", longestHeld),
	} {
		var words lastWords
		for _, b := range []byte(printed) {
			_, _ = words.Write([]byte{b})
		}
		if got := words.String(); got != want {
			t.Errorf("%.80q: got %.80q, want %.80q", printed, got, want)
		}
	}
}

func TestBackoffOfJobsDoublesUpToAnHour(t *testing.T) {
	for failures, want := range map[uint32]time.Duration{1: time.Second, 2: 2 * time.Second, 9: 256 * time.Second, 1000: time.Hour} {
		most, least := jobBackoff(time.Second, failures, 0), jobBackoff(time.Second, failures, 1)
		if most != want || least != want*4/5 {
			t.Errorf("after %d failures: from %s to %s, want up to %s", failures, least, most, want)
		}
	}
}
