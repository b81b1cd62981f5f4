package errtext

import (
	"bytes"
	"regexp"
	"slices"
)

// Part says how a line relates to the error before it.
type Part int

// The parts of an error.
const (
	Unrelated  Part = iota
	Message         // more of the message, or a cause
	Stack           // a frame, or another line that doesn't say what is wrong
	Repetition      // the node's summary of a script's error
)

// section is what the next line of an error may be.
type section int

const (
	inMessage section = iota
	inStack
	inGoroutine
	inTraceback // the first line that isn't indented has the exception
	afterTraceback
	beforeMessage // of a panic in Rust
)

var (
	colors    = regexp.MustCompile(`\x1b\[[0-9;:]*[mK]`)
	goroutine = regexp.MustCompile(`^(goroutine \d+ .*\]|runtime stack):$`)
	goFrame   = regexp.MustCompile(`^(\S+\(.*\)$|created by |\.\.\..* elided)`)
)

// Uncolored returns a text without the codes for a terminal's colors. It may return its argument.
func Uncolored(text []byte) []byte {
	if bytes.IndexByte(text, '\x1b') < 0 {
		return text
	}
	return colors.ReplaceAll(text, nil)
}

// Reader follows the lines of one error.
type Reader struct{ in section }

// Begin returns a reader for the lines after the first one, and what the first one is.
func Begin(line []byte) (Reader, Part) {
	switch line = bytes.TrimSpace(Uncolored(line)); {
	case IsTraceback(line):
		return Reader{inTraceback}, Stack
	case IsRustPanic(line) && line[len(line)-1] == ':':
		return Reader{beforeMessage}, Message
	}
	return Reader{}, Message
}

// IsTraceback reports whether a line is the first one of a traceback in Python.
func IsTraceback(line []byte) bool { return begins(line, "Traceback (most recent call last):") }

// IsRustPanic reports whether a line is the first one of a panic in Rust.
func IsRustPanic(line []byte) bool {
	return begins(line, "thread '") && bytes.Contains(line, []byte(" panicked at "))
}

// Next returns what the next line is.
func (r *Reader) Next(line []byte) Part {
	line = Uncolored(line)
	text := bytes.TrimSpace(line)
	indented := begins(line, " ", "\t")
	switch {
	case len(text) == 0, r.in == inTraceback && indented:
	case r.in == inTraceback:
		r.in = afterTraceback
		return Message
	case r.in == beforeMessage, begins(text, "caused by", "Caused by", "[cause]: "):
		r.in = inMessage
		return Message
	case begins(line, "the handler has failed: ", "the process has failed: "):
		return Repetition
	case r.in == inMessage && IsTraceback(line):
		r.in = inTraceback
	case begins(line, "During handling of the above exception", "The above exception was the direct cause"):
		r.in = inMessage
	case goroutine.Match(text), r.in == inGoroutine && (indented || goFrame.Match(text)):
		r.in = inGoroutine
	case indented && begins(text, "at "),
		begins(line, "stack backtrace:", "Stack backtrace:", "note: run with ", "note: Some details are omitted", "[signal "):
		r.in = inStack
	case !indented && !begins(line, "}", "]", ")"):
		return Unrelated
	case r.in != inStack:
		return Message
	}
	return Stack
}

// Summary returns the messages of an error and of its causes on one line, without stacks and
// colors. It may return its argument.
func Summary(text []byte) (summary []byte) {
	first, rest, several := bytes.Cut(Uncolored(text), []byte("\n"))
	if !several {
		return first
	}
	r, part := Begin(first)
	if part == Message {
		summary = Append(nil, first)
	}
	for line := range bytes.Lines(rest) {
		if next := r.Next(line); next == Message || next == Unrelated {
			summary = Append(summary, line)
		}
	}
	if len(summary) == 0 {
		return first
	}
	return summary
}

// Append adds a line to a summary.
func Append(summary, line []byte) []byte {
	if len(summary) > 0 {
		summary = append(summary, ' ')
	}
	return append(summary, bytes.TrimSpace(Uncolored(line))...)
}

func begins(line []byte, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return len(line) >= len(p) && string(line[:len(p)]) == p })
}
