package output

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// progressAfter is how long an operation must take before it shows its progress.
	progressAfter = 300 * time.Millisecond
	// progressEvery limits how often the progress is updated.
	progressEvery = 100 * time.Millisecond
)

// Progress shows the progress of an operation as a line on stderr, which disappears at the end. It
// shows nothing if stderr is not a terminal, or with -o json. It is safe for concurrent use.
type Progress struct {
	out Screen

	mu    sync.Mutex // guards what follows, and keeps updates whole
	next  time.Time  // the earliest time of the next update
	shown bool
	done  bool
}

// Progress returns the progress line for a new operation. The caller must end it.
func (o IO) Progress() *Progress {
	p := &Progress{out: ScreenOf(o.Err), next: time.Now().Add(progressAfter)}
	p.done = o.JSON || p.out.Width == 0 || os.Getenv("TERM") == "dumb"
	return p
}

// Show updates the line, unless it was updated a moment ago.
func (p *Progress) Show(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.done || now.Before(p.next) {
		return
	}
	p.next, p.shown = now.Add(progressEvery), true
	// Keep the last column free: some terminals wrap the line there.
	text := Shorten(Clean(fmt.Sprintf(format, args...)), p.out.Width-1)
	io.WriteString(p.out, "\r"+text+"\x1b[K") //nolint:errcheck // progress is optional
}

// Hidden reports whether updates of the line have no effect.
func (p *Progress) Hidden() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// End removes the line.
func (p *Progress) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shown {
		io.WriteString(p.out, "\r\x1b[K") //nolint:errcheck // as above
	}
	p.done, p.shown = true, false
}

// barWidth is the length of a progress bar.
const barWidth = 20

// Bar returns a progress bar, or nothing if the progress is unknown.
func Bar(percent uint32) string {
	if percent == 0 {
		return ""
	}
	done := int(min(percent, 100)) * barWidth / 100
	return fmt.Sprintf(" [%s%s] about %d%%", strings.Repeat("=", done), strings.Repeat(" ", barWidth-done), percent)
}
