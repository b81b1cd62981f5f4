package cli

import (
	"io"
	"os"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/term"
)

// screen is the destination of human-readable output, with its capabilities.
type screen struct {
	io.Writer

	width    int  // in columns; 0 for pipes and files, where lines may have any length
	color    bool // whether to color states and errors
	terminal bool
}

// screenOf detects the capabilities of w.
func screenOf(w io.Writer) screen {
	if s, ok := w.(screen); ok {
		return s
	}
	if locked, ok := w.(*lockedWriter); ok {
		s := screenOf(locked.w)
		s.Writer = w
		return s
	}
	s := screen{Writer: w}
	f, ok := w.(*os.File)
	if s.terminal = ok && term.IsTerminal(f.Fd()); s.terminal {
		s.width, _, _ = term.GetSize(f.Fd()) // if this fails, the width is 0: don't truncate
		s.color = os.Getenv("TERM") != "dumb"
	}
	// See https://bixense.com/clicolors and https://no-color.org. NO_COLOR takes precedence.
	if forced := os.Getenv("CLICOLOR_FORCE"); forced != "" && forced != "0" {
		s.color = true
	}
	if os.Getenv("NO_COLOR") != "" {
		s.color = false
	}
	return s
}

// Green marks healthy states, yellow transitions, and red failures.
const (
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	red    = "\x1b[31m"
	plain  = "\x1b[0m"
)

// stateColors maps the states of instances, nodes and providers to colors. Normal final states such
// as stopped have no color.
var stateColors = map[string]string{
	"running": green, "alive": green,
	"starting": yellow, "restarting": yellow, "draining": yellow, "suspect": yellow,
	"crashed": red, "lost": red, "dead": red, "failing": red,
	"succeeded": green, "deploying": yellow, "removing": yellow, "undoing": yellow, "failed": red,
}

// stateColor returns the color of a state, or "" if it has none.
func stateColor(state string) string { return stateColors[state] }

// eventColor returns the color of a type of events, or "" if it has none.
func eventColor(eventType string) string { return eventColors[eventType] }

// eventColors maps notable event types to colors.
var eventColors = map[string]string{
	"data.damaged": red, "data.lost": red,
	"instance.crashed": red, "instance.lost": red, "node.lost": red, "capability.denied": red, "auth.denied": red,
	"instance.restarted": yellow, "instance.relocated": yellow,
	"instance.started": green, "node.joined": green,
	"app.deployed": green, "app.failed": red,
}

// paint colors text if the screen supports it.
func (s screen) paint(color, text string) string {
	if !s.color || color == "" {
		return text
	}
	return color + text + plain
}

// clean sanitizes untrusted text, such as a guest's error message. It removes control characters,
// which could control the terminal, line breaks, and characters that change the text direction.
func clean(s string) string {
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

// shorten truncates text to a width in columns.
func shorten(s string, width int) string { return ansi.Truncate(s, width, "…") }

// pad appends spaces up to a width in columns.
func pad(s string, width int) string {
	return s + strings.Repeat(" ", max(width-ansi.StringWidth(s), 0))
}
