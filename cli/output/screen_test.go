package output

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/creack/pty"
)

func TestColorsDependOnTerminalAndEnvironment(t *testing.T) {
	ours, theirs, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	defer theirs.Close()
	if err := pty.Setsize(ours, &pty.Winsize{Rows: 24, Cols: 72}); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	for _, c := range []struct {
		to    *os.File
		env   string
		color bool
	}{
		{theirs, "", true},
		{theirs, "NO_COLOR=1", false},
		{theirs, "NO_COLOR=1 CLICOLOR_FORCE=1", false},
		{theirs, "NO_COLOR=", true},
		{theirs, "TERM=dumb", false},
		{pipe, "", false},
		{pipe, "CLICOLOR_FORCE=1", true},
		{pipe, "CLICOLOR_FORCE=0", false},
	} {
		t.Run(fmt.Sprintf("terminal=%v %s", c.to == theirs, c.env), func(t *testing.T) {
			for _, name := range []string{"NO_COLOR", "CLICOLOR_FORCE"} {
				t.Setenv(name, "")
			}
			t.Setenv("TERM", "xterm")
			for _, word := range strings.Fields(c.env) {
				name, value, _ := strings.Cut(word, "=")
				t.Setenv(name, value)
			}
			got := ScreenOf(c.to)
			if got.Color != c.color {
				t.Errorf("colors: %v", got.Color)
			}
			locked := ScreenOf(&lockedWriter{w: c.to}) // which `dev` uses
			if locked.Color != got.Color || locked.Width != got.Width || locked.Terminal != (c.to == theirs) {
				t.Errorf("behind a lock, the terminal is %+v", locked)
			}
			if want := map[bool]int{true: 72, false: 0}[c.to == theirs]; got.Width != want {
				t.Errorf("%d columns, want %d", got.Width, want)
			}
		})
	}
}

func TestCleanReplacesControlCharacters(t *testing.T) {
	for text, want := range map[string]string{
		"a\nb\tc": "a b c", "\x1b[31m": "�[31m", "\r\x07\u0085": "���", "abc\u202edef\u2066": "abc�def�", "a\u2028b": "a b",
		"宽 👩‍👩‍👧 é": "宽 👩‍👩‍👧 é", "\xff": "�",
	} {
		if got := Clean(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}
