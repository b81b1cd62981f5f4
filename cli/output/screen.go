package output

import (
	"io"
	"os"
	"strings"
	"sync"
	"unicode"

	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/term"
)

// Screen is the destination of human-readable output, with its capabilities.
type Screen struct {
	io.Writer

	Width    int  // in columns; 0 for pipes and files, where lines may have any length
	Color    bool // whether to color states and errors
	Terminal bool
}

// ScreenOf detects the capabilities of w.
func ScreenOf(w io.Writer) Screen {
	if s, ok := w.(Screen); ok {
		return s
	}
	if locked, ok := w.(*lockedWriter); ok {
		s := ScreenOf(locked.w)
		s.Writer = w
		return s
	}
	s := Screen{Writer: w}
	f, ok := w.(*os.File)
	if s.Terminal = ok && term.IsTerminal(f.Fd()); s.Terminal {
		s.Width, _, _ = term.GetSize(f.Fd()) // if this fails, the width is 0: don't truncate
		s.Color = os.Getenv("TERM") != "dumb"
	}
	// See https://bixense.com/clicolors and https://no-color.org. NO_COLOR takes precedence.
	if forced := os.Getenv("CLICOLOR_FORCE"); forced != "" && forced != "0" {
		s.Color = true
	}
	if os.Getenv("NO_COLOR") != "" {
		s.Color = false
	}
	return s
}

// Green marks healthy states, yellow transitions, and red failures.
const (
	Green  = "\x1b[32m"
	Yellow = "\x1b[33m"
	Red    = "\x1b[31m"
	Plain  = "\x1b[0m"
)

// stateColors maps the states of instances, nodes and providers to colors. Normal final states such
// as stopped have no color.
var stateColors = map[string]string{
	"running": Green, "alive": Green,
	"starting": Yellow, "restarting": Yellow, "draining": Yellow, "suspect": Yellow,
	"crashed": Red, "lost": Red, "dead": Red, "failing": Red,
	"succeeded": Green, "deploying": Yellow, "restoring": Yellow, "removing": Yellow, "undoing": Yellow, "failed": Red,
	"canceled": Yellow, "task-failed": Red, "maintenance": Yellow,
}

// StateColor returns the color of a state, or "" if it has none.
func StateColor(state string) string { return stateColors[state] }

// Paint colors text if the screen supports it.
func (s Screen) Paint(color, text string) string {
	if !s.Color || color == "" {
		return text
	}
	return color + text + Plain
}

// Clean sanitizes untrusted text, such as a guest's error message. It removes control characters,
// which could control the terminal, line breaks, and characters that change the text direction.
func Clean(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t' || r == '\u2028' || r == '\u2029':
			return ' '
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return unicode.ReplacementChar
		}
		return r
	}, s)
}

// Shorten truncates text to a width in columns.
func Shorten(s string, width int) string { return ansi.Truncate(s, width, "…") }

// Pad appends spaces up to a width in columns.
func Pad(s string, width int) string {
	return s + strings.Repeat(" ", max(width-ansi.StringWidth(s), 0))
}

// lockedWriter serializes writes, so that concurrent writers don't mix their lines.
type lockedWriter struct {
	mu sync.Mutex // held during each write

	w io.Writer
}

// LockWriter returns a writer that is safe for concurrent use. It is a terminal if w is one.
func LockWriter(w io.Writer) io.Writer { return &lockedWriter{w: w} }

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
