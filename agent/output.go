package agent

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// outputLimits limits the output of one instance.
type outputLimits struct {
	bytes int // maximum size of the ring
	rate  int // bytes per second in the long run
	burst int // bytes at once
}

// output holds what one instance has written: complete lines in a ring, and the beginning of
// incomplete ones.
//
// A guest never waits when it writes. Followers read from the ring at their own pace. If the guest
// writes faster than its limit, output is dropped and a line says so.
type output struct {
	limits *outputLimits
	mask   atomic.Pointer[mask] // of the instance's secrets
	log    *logbook.Source      // gets each line, too
	script atomic.Bool          // the guests are scripts, which write only problems to standard error
	// attached gets all output of a run of `exec`, instead of the ring and the log. It may be nil.
	attached *attachment

	mu      sync.Mutex // guards the fields below
	ring    ring
	said    map[string]time.Time // by remarkOnce
	partial [2][]byte            // by stream: the beginning of an incomplete line
	bucket  bucket
	lines   logbook.Lines
	writes  uint64        // of the guests
	dropped int           // bytes dropped since the last line about it
	wake    chan struct{} // closed at the next change; nil if nobody waits
	closed  bool
}

func newOutput(limits *outputLimits) *output {
	return &output{limits: limits, ring: ring{limit: limits.bytes}}
}

func (a *Agent) outputFor(rec *pb.Instance) *output {
	o, spec := newOutput(&a.logLimits), rec.GetSpec()
	if spec.GetExec() {
		o.attached = newAttachment(a.engine.Memory(), spec.GetApp())
		return o
	}
	o.log = a.cfg.Logbook.Source(spec.GetApp(),
		&pb.LogSource{Name: spec.GetName(), InstanceId: rec.GetInstanceId(), Release: spec.GetRelease()})
	return o
}

// writer is stdout or stderr of a guest.
type writer struct {
	out     *output
	stream  byte
	request string // the id of the HTTP request that the guest answers, or ""
}

var _ io.Writer = writer{}

func (o *output) stdout() io.Writer { return writer{out: o, stream: streamStdout} }
func (o *output) stderr() io.Writer { return writer{out: o, stream: streamStderr} }

// Write keeps complete lines and the beginning of the last one. It never returns an error.
func (w writer) Write(p []byte) (int, error) {
	o := w.out
	now := time.Now()
	longest := maxLine(o.limits.bytes)

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return len(p), nil
	}
	o.writes++
	before := o.ring.last()
	for rest, together := p, false; len(rest) > 0; together = true {
		held := o.partial[w.stream]
		n := bytes.IndexByte(rest, '\n')
		whole := n >= 0 && len(held)+n <= longest
		if !whole {
			n = min(len(rest), longest-len(held))
		}
		line := rest[:n]
		rest = rest[n:]
		if len(held) > 0 || !whole && len(rest) == 0 {
			held = append(held, line...)
			line = held
			o.partial[w.stream] = held
		}
		switch {
		case whole:
			rest = rest[1:]
		case len(rest) == 0:
			continue // the line may continue
		}
		o.keepLocked(now, w.stream, w.request, line, together)
		o.resetPartialLocked(w.stream)
		now = now.Add(1) // a page of a search may end between any two lines
	}
	if o.ring.last() != before {
		o.wakeLocked()
	}
	return len(p), nil
}

// written returns how often the guests have written.
func (o *output) written() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writes
}

// flush keeps incomplete lines after the guest has ended.
func (o *output) flush() {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for stream, line := range o.partial {
		if len(line) > 0 {
			o.keepLocked(now, byte(stream), "", line, false)
			o.partial[stream] = nil
		}
	}
	o.tellDroppedLocked(now)
	o.wakeLocked()
}

// remark keeps a line from the agent.
func (o *output) remark(format string, args ...any) { o.remarkFor("", format, args...) }

// remarkOnce is like remark, but leaves out what it has said in the last ten minutes.
func (o *output) remarkOnce(format string, args ...any) {
	const remembered, most = 10 * time.Minute, 64
	text := o.mask.Load().hide(fmt.Sprintf(format, args...))
	o.mu.Lock()
	if o.said == nil || len(o.said) == most {
		o.said = map[string]time.Time{}
	}
	news := time.Since(o.said[text]) > remembered
	if news {
		o.said[text] = time.Now()
	}
	o.mu.Unlock()
	if news {
		o.remark("%s", text)
	}
}

// remarkFor is like remark for the HTTP request with an id.
func (o *output) remarkFor(request, format string, args ...any) {
	if o.attached != nil {
		o.attached.remark(fmt.Sprintf(format, args...))
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.keepLocked(time.Now(), streamAgent, request, fmt.Appendf(nil, format, args...), false)
	o.wakeLocked()
}

// beginRun assigns the following lines to the scheduled run that was due at the given time.
func (o *output) beginRun(due time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	o.ring.beginRun(now, due.Unix())
	o.log.Add(new(o.entryLocked(now, logbook.Remark, logbook.Info, "", runHeading(due.Unix()))))
	o.wakeLocked()
}

// close ends the output. Followers get the rest and then the end.
func (o *output) close() {
	o.flush()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.wakeLocked()
}

// read returns entries after seq, up to about the given number of bytes, and the sequence number of
// the oldest entry. If there are none, either closed is set, or more is closed when there may be
// new ones.
func (o *output) read(after uint64, bytes int) (lines []logLine, oldest uint64, more <-chan struct{}, closed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	lines = o.ring.read(after, bytes)
	if len(lines) == 0 && !o.closed {
		if o.wake == nil {
			o.wake = make(chan struct{})
		}
		more = o.wake
	}
	return lines, o.ring.first(), more, o.closed
}

// last returns the sequence number of the newest entry.
func (o *output) last() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ring.last()
}

// beforeLast returns the sequence number after which the last n lines with a text follow.
func (o *output) beforeLast(n uint64, text string) uint64 {
	last := o.last()
	if text == "" {
		return last - min(n, last)
	}
	var found []uint64
	matches := fact.Search(text)
	for after := uint64(0); after < last; {
		lines, _, _, _ := o.read(after, logPage) // in pages, so that the guest doesn't wait
		if len(lines) == 0 {
			break
		}
		for _, l := range lines {
			if after = l.seq; matches(l.line) || l.request == text {
				found = append(found, l.seq)
			}
		}
	}
	if len(found) == 0 {
		return last
	}
	return found[max(0, len(found)-int(n))] - 1
}

// keepLocked adds a line. together says that it was written in one call with the one before.
func (o *output) keepLocked(now time.Time, stream byte, request string, line []byte, together bool) {
	if !o.bucket.take(now, len(line)+entryOverhead, o.limits) {
		if o.dropped == 0 { // said at once, so that a follower knows why the output stops
			o.gapLocked(now, "dropping output: the instance writes more than %d bytes per second", o.limits.rate)
		}
		o.dropped += len(line) + 1
		return
	}
	o.tellDroppedLocked(now)
	if m := o.mask.Load(); m != nil {
		line = []byte(m.hide(string(line)))
		line = line[:min(len(line), maxLine(o.limits.bytes))]
	}
	o.ring.appendFor(request, now, stream, line)
	e := o.entryLocked(now, logbook.Stderr, logbook.Warn, request, line)
	switch {
	case o.log == nil:
		return
	case stream == streamAgent:
		e.Kind = logbook.Remark
	case stream == streamStdout:
		e.Kind, e.Level = logbook.Stdout, logbook.Info
	case o.script.Load():
		e.Level = logbook.Error
	}
	if stream != streamAgent {
		o.lines.Classify(&e, together)
	}
	o.log.Add(&e)
}

func (o *output) gapLocked(now time.Time, format string, args ...any) {
	line := fmt.Appendf(nil, format, args...)
	o.ring.append(now, streamAgent, line)
	o.log.Add(new(o.entryLocked(now, logbook.Gap, logbook.Warn, "", line)))
}

// entryLocked returns the newest line of the ring as an entry for the logbook.
func (o *output) entryLocked(now time.Time, kind pb.LogKind, level pb.LogLevel, request string, line []byte) logbook.Entry {
	return logbook.Entry{Time: now, Kind: kind, Level: level, Seq: o.ring.last(), RunDue: o.ring.run, RequestID: request, Text: line}
}

func (o *output) tellDroppedLocked(now time.Time) {
	if o.dropped > 0 {
		o.gapLocked(now, "%d bytes of output were dropped here", o.dropped)
		o.dropped = 0
	}
}

func (o *output) resetPartialLocked(stream byte) {
	if cap(o.partial[stream]) > 1024 { // don't keep large buffers for thousands of idle instances
		o.partial[stream] = nil
		return
	}
	o.partial[stream] = o.partial[stream][:0]
}

func (o *output) wakeLocked() {
	if o.wake != nil {
		close(o.wake)
		o.wake = nil
	}
}

// bucket is a token bucket. Once empty, it stays shut until it has gained the tokens of one second.
// So a flood leaves whole stretches of output with gaps between them, not single lines.
type bucket struct {
	tokens int
	at     time.Time // last refill; zero for an unused bucket, which is full
	shut   bool
}

func (b *bucket) take(now time.Time, n int, limits *outputLimits) bool {
	if b.at.IsZero() {
		b.tokens, b.at = limits.burst, now
	}
	if elapsed := now.Sub(b.at); elapsed > 0 {
		// A minute fills any bucket. The limit avoids an overflow.
		refill := int(min(elapsed, time.Minute).Seconds() * float64(limits.rate))
		if refill > 0 {
			b.tokens, b.at = min(b.tokens+refill, limits.burst), now
		}
	}
	if b.shut && b.tokens < min(limits.rate, limits.burst) || b.tokens < n {
		b.shut = true
		return false
	}
	b.shut = false
	b.tokens -= n
	return true
}
