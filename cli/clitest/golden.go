package clitest

import (
	"bytes"
	"flag"
	"os"
	"testing"
	"time"
)

// Update is the flag -update.
var Update = flag.Bool("update", false, "rewrite the golden files and the generated pages in docs/")

// Golden fails the test unless a file has this content. With -update, it writes the file first.
func Golden(t *testing.T, path string, got []byte) {
	t.Helper()
	if *Update {
		if err := os.WriteFile(path, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s has changed; run the test with -update and review the diff\ngot:\n%s\nwant:\n%s", path, got, want)
	}
}

// UseUTC sets the time zone, because golden files contain local times. TestMain must call it.
func UseUTC() {
	// Setting time.Local instead would race with background goroutines of libraries.
	if err := os.Setenv("TZ", "UTC"); err != nil {
		panic(err)
	}
}

// Now is the time of the samples in golden files.
var Now = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

// Hostile maps output that attacks the reader's terminal to what the terminal gets instead.
var Hostile = map[string]string{
	"\x1b]52;c;cm0gLXJm\x07":         "�]52;c;cm0gLXJm�",          // OSC 52 writes to the clipboard
	"\x1b]0;root@host\x1b\\":         "�]0;root@host�\\",          // window title
	"\x1b[2J\x1b[1;1Hall is well":    "�[2J�[1;1Hall is well",     // clears the screen
	"\x1b[3A\x1b[Kno error":          "�[3A�[Kno error",           // overwrites earlier lines
	"web | ok\r other | crashed":     "web | ok� other | crashed", // overwrites the prefix
	"\u009b2J\u009d0;title\u009c":    "�2J�0;title�",              // C1 controls in UTF-8
	"\x9b2J\x9d0;title\x9c":          "�2J�0;title�",              // and as single bytes
	"\x1bP$q\"p\x1b\\ \x1b[6n\x05":   "�P$q\"p�\\ �[6n�",          // has the terminal type an answer
	"\x1b[8mhidden\x1b[31;8mas well": "�[8mhidden�[31;8mas well",  // invisible text
	"\x1b[31\x1b[2Jm":                "�[31�[2Jm",
	"tab\there, 宽 é \u200d ok\r":     "tab\there, 宽 é \u200d ok",
}
