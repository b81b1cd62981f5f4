package ingress

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"sync"
	"time"
	"unicode/utf16"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// maxUnwritten limits the bytes of an access log that wait to be written. Further lines are
// dropped, so that a slow disk doesn't slow down requests.
const maxUnwritten = 4 << 20

// accessLog writes a line for each request. A nil accessLog writes nothing.
type accessLog struct {
	out    io.Writer
	format func(entry) []byte
	log    *slog.Logger // for problems
	wake   chan struct{}

	mu        sync.Mutex // guards the fields below
	unwritten []byte
	dropped   int // lines
}

// newAccessLog returns nil if the format is "off" or empty.
func newAccessLog(out io.Writer, format string, log *slog.Logger) (*accessLog, error) {
	l := &accessLog{out: out, log: log, wake: make(chan struct{}, 1)}
	switch format {
	case "off", "":
		return nil, nil
	case "common":
		l.format = entry.common
	case "json":
		l.format = entry.json
	default:
		return nil, fmt.Errorf("access log: unknown format %q; want off, common or json", format)
	}
	return l, nil
}

func (l *accessLog) add(e entry) {
	line := l.format(e)
	l.mu.Lock()
	if len(l.unwritten)+len(line) <= maxUnwritten {
		l.unwritten = append(l.unwritten, line...)
	} else {
		l.dropped++
	}
	l.mu.Unlock()
	wake.Up(l.wake)
}

// run writes the lines until ctx ends, and then the last ones.
func (l *accessLog) run(ctx context.Context) {
	var written []byte // its memory is used again
	for running := true; running; {
		select {
		case <-l.wake:
		case <-ctx.Done():
			running = false
		}
		l.mu.Lock()
		lines, dropped := l.unwritten, l.dropped
		l.unwritten, l.dropped = written[:0], 0
		l.mu.Unlock()
		written = lines
		if _, err := l.out.Write(lines); err != nil {
			l.log.ErrorContext(ctx, "could not write the access log", "err", err)
		}
		if dropped > 0 {
			l.log.WarnContext(ctx, "the access log lacks requests, because writing it takes too long", "dropped", dropped)
		}
	}
}

// entry describes a request.
type entry struct {
	Time      time.Time `json:"time"` // when it began
	Client    string    `json:"client"`
	Method    string    `json:"method"`
	Host      string    `json:"host"`
	URI       string    `json:"uri"`
	Protocol  string    `json:"protocol"`
	Status    int       `json:"status"` // see outcome
	Bytes     int64     `json:"bytes"`  // of the response's body
	Seconds   float64   `json:"duration_seconds"`
	Route     string    `json:"route,omitempty"` // empty if none matches
	Referer   string    `json:"referer,omitempty"`
	UserAgent string    `json:"user_agent,omitempty"`
	Error     string    `json:"error,omitempty"` // why the request failed
	RequestID string    `json:"request_id"`
}

func newEntry(w *response, status int, route string, began time.Time, took time.Duration, why string) entry {
	r := w.request
	return entry{
		Time: began, Client: clientOf(r), Method: r.Method, Host: r.Host, URI: links.Redact(cmp.Or(w.shown, r.RequestURI)),
		Protocol: r.Proto, Status: status, Bytes: w.written, Seconds: took.Seconds(), Route: route,
		Referer: r.Referer(), UserAgent: r.UserAgent(), Error: why, RequestID: w.requestID(),
	}
}

// common returns a line in the Common Log Format of Apache and nginx.
func (e entry) common() []byte {
	return fmt.Appendf(nil, "%s - - [%s] %s %d %d\n", e.Client, e.Time.Format("02/Jan/2006:15:04:05 -0700"),
		strconv.QuoteToASCII(e.Method+" "+e.URI+" "+e.Protocol), e.Status, e.Bytes)
}

// json returns a JSON object. All characters but printable ASCII are escaped, so that clients can't
// control the terminal of somebody who reads the log.
func (e entry) json() []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)              // keeps & in URIs
	if err := encoder.Encode(e); err != nil { // not with these types
		return nil
	}
	line := make([]byte, 0, text.Len())
	for _, char := range text.String() {
		if char < 0x7f {
			line = append(line, byte(char))
			continue
		}
		for _, unit := range utf16.Encode([]rune{char}) {
			line = fmt.Appendf(line, `\u%04x`, unit)
		}
	}
	return line
}
