package logbook

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/errtext"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// continuedWithin is how soon all lines of an error must follow the first. Ordinary output may be
	// indented, too.
	continuedWithin = 5 * time.Second
	// mostOpen is how many requests of an instance may be printing errors at once.
	mostOpen = 16
	// A joined error leaves out indented lines after half of longestJoined bytes, so that the causes
	// at its end still fit.
	longestJoined = 8 << 10
)

// Lines gives the output of an instance its levels, and marks the lines that continue an error. No
// line is held back for that. The zero value is ready, but not safe for concurrent use.
type Lines struct{ open []openError }

// openError is an error whose next line may follow.
type openError struct {
	kind    pb.LogKind
	request string
	began   time.Time
	reader  errtext.Reader
	inCall  bool // the guest's current call has written a part of it, other than an empty line
}

// Classify sets the level of a line, whose entry has the default of its stream. together says that
// the guest has written the line in one call with the one before.
func (l *Lines) Classify(e *Entry, together bool) {
	named, fallback := LevelOf(e.Text, 0), e.Level
	if e.Level = cmp.Or(named, fallback); len(l.open) == 0 && e.Level != Error {
		return
	}
	l.open = slices.DeleteFunc(l.open, func(o openError) bool { return e.Time.Sub(o.began) > continuedWithin })
	if n := slices.IndexFunc(l.open, func(o openError) bool { return o.kind == e.Kind && o.request == e.RequestID }); n >= 0 {
		o := &l.open[n]
		o.inCall = o.inCall && together
		// Loggers with a buffer write several records at once. These have levels, and aren't indented.
		oneMessage := o.inCall && e.Kind == Stderr && (named == 0 || fallback == Error && named == Error && e.Text[0] != '{')
		if part := o.reader.Next(e.Text); oneMessage || part != errtext.Unrelated && !isPaddedRecord(e.Text) {
			e.Level, e.continues, o.inCall = Error, true, o.inCall || len(e.Text) > 0
			return
		}
		l.open = slices.Delete(l.open, n, n+1)
	}
	if e.Level == Error {
		reader, _ := errtext.Begin(e.Text)
		l.open = append(l.open[max(0, len(l.open)+1-mostOpen):], openError{e.Kind, e.RequestID, e.Time, reader, true})
	}
}

// isPaddedRecord reports whether a line begins with a space only to align its level, as " INFO".
func isPaddedRecord(line []byte) bool {
	line = errtext.Uncolored(line)
	return len(line) > 1 && line[0] == ' ' && line[1] != ' ' && LevelOf(line, 0) != 0
}

// joined returns one entry for each error, with all its lines. It leaves out lines whose error has
// begun in another segment.
func joined(all []sourced) []sourced {
	type origin struct {
		source  *pb.LogSource
		kind    pb.LogKind
		request string
	}
	whole, latest, further := all[:0], map[origin]int{}, map[int][]byte{}
	for _, e := range all {
		id, text, _, _ := e.fields()
		from := origin{e.source, e.kind(), string(id)}
		if !e.continues() {
			latest[from], whole = len(whole), append(whole, e)
			continue
		}
		n, ok := latest[from]
		room := longestJoined - len(further[n])
		if ok && room > 0 && (room > longestJoined/2 || len(text) > 0 && text[0] > ' ') {
			further[n] = append(append(further[n], '\n'), text[:min(len(text), room)]...)
		}
	}
	for n, lines := range further {
		_, text, _, _ := whole[n].fields()
		whole[n].stored = whole[n].withText(bytes.Trim(slices.Concat(text, lines), "\r\n"))
	}
	return whole
}
