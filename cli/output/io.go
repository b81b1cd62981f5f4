package output

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/charmbracelet/x/term"
)

// IO is how a command talks to its user: results go to Out, and everything else goes to Err.
type IO struct {
	Out  io.Writer
	Err  io.Writer
	JSON bool // the user has asked for JSON, so a program probably reads both

	noted *sync.Map // the texts of earlier notes; nil if notes may repeat
}

// NotingOnce returns an IO that prints each note only once.
func (o IO) NotingOnce() IO {
	o.noted = new(sync.Map)
	return o
}

// Note prints a remark for the user.
func (o IO) Note(format string, args ...any) {
	text := Clean(fmt.Sprintf(format, args...))
	if o.noted != nil {
		if _, again := o.noted.LoadOrStore(text, true); again {
			return
		}
	}
	fmt.Fprintf(o.Err, "%s %s\n", ScreenOf(o.Err).Paint(Yellow, "note:"), text)
}

// Remark is like Note, but doesn't disturb programs that read JSON errors.
func (o IO) Remark(format string, args ...any) {
	if !o.JSON {
		o.Note(format, args...)
	}
}

// Interactive reports whether somebody can answer questions.
func (o IO) Interactive() bool {
	return !o.JSON && ScreenOf(o.Err).Terminal && term.IsTerminal(os.Stdin.Fd())
}

// Agrees asks the user a question, and reports whether the answer is yes.
func (o IO) Agrees(question string) bool {
	fmt.Fprintf(o.Err, "%s [y/N] ", question)
	var answer string
	_, _ = fmt.Fscanln(os.Stdin, &answer) // an error means no
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(answer))
}

// ErrorLines prints an error that may have several lines.
func ErrorLines(stderr io.Writer, text string) {
	for line := range strings.Lines(text) {
		ErrorLine(stderr, strings.TrimSuffix(line, "\n"))
	}
}

// ErrorLine prints one line of an error.
func ErrorLine(stderr io.Writer, text string) {
	fmt.Fprintf(stderr, "%s %s\n", ScreenOf(stderr).Paint(Red, "error:"), Clean(text))
}

// Result prints what a command has done: a shape as JSON, or else a line of text.
func (o IO) Result(shape any, format string, args ...any) error {
	if o.JSON {
		return JSON(o.Out, shape)
	}
	_, err := fmt.Fprintln(o.Out, Clean(fmt.Sprintf(format, args...)))
	return err
}
