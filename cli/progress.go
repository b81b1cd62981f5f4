package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// progressAfter is how long an operation must take before it shows its progress.
	progressAfter = 300 * time.Millisecond
	// progressEvery limits how often the progress is updated.
	progressEvery = 100 * time.Millisecond
)

// progress shows the progress of an operation as a line on stderr, which disappears at the end. It
// shows nothing if stderr is not a terminal, or with -o json. It is safe for concurrent use.
type progress struct {
	out screen

	mu    sync.Mutex // guards what follows, and keeps updates whole
	next  time.Time  // the earliest time of the next update
	shown bool
	done  bool
}

// Progress returns the progress line for a new operation. The caller must end it.
func (o IO) Progress() *progress {
	p := &progress{out: screenOf(o.Err), next: time.Now().Add(progressAfter)}
	p.done = o.JSON || p.out.width == 0 || os.Getenv("TERM") == "dumb"
	return p
}

// show updates the line, unless it was updated a moment ago.
func (p *progress) show(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.done || now.Before(p.next) {
		return
	}
	p.next, p.shown = now.Add(progressEvery), true
	// Keep the last column free: some terminals wrap the line there.
	text := shorten(clean(fmt.Sprintf(format, args...)), p.out.width-1)
	io.WriteString(p.out, "\r"+text+"\x1b[K") //nolint:errcheck // progress is optional
}

// hidden reports whether updates of the line have no effect.
func (p *progress) hidden() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.done
}

// end removes the line.
func (p *progress) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shown {
		io.WriteString(p.out, "\r\x1b[K") //nolint:errcheck // as above
	}
	p.done, p.shown = true, false
}

// startProgress shows how many instances have started. The request returns only when all have
// started or failed, so this counts events.
type startProgress struct {
	*progress

	cancel context.CancelFunc
	ended  chan struct{}

	// count guards what follows.
	count   sync.Mutex
	started map[string]bool // by instance id
	running int             // how many have started
	crashed map[string]bool // ids
	failed  int
}

// clockSkew is how far a node's clock may be behind without its events being missed.
const clockSkew = time.Minute

// watchStarts shows how many of the instances have started, until it is closed.
func watchStarts(ctx context.Context, c *client, ids []string) *startProgress {
	ctx, cancel := context.WithCancel(ctx)
	p := &startProgress{
		progress: c.IO.Progress(), cancel: cancel, ended: make(chan struct{}),
		started: make(map[string]bool, len(ids)), crashed: map[string]bool{},
	}
	if p.hidden() || len(ids) == 1 {
		close(p.ended)
		return p
	}
	for _, id := range ids {
		p.started[id] = false
	}
	go func() {
		defer close(p.ended)
		// Without events there is no progress to show. The start request itself reports errors.
		req := &pb.WatchEventsRequest{Follow: true, Since: timestamppb.New(time.Now().Add(-clockSkew))}
		_, _ = watchEvents(ctx, c, req, func(e *pb.Event) error {
			p.heard(e)
			return nil
		})
	}()
	return p
}

// heard counts an event.
func (p *startProgress) heard(e *pb.Event) {
	p.count.Lock()
	defer p.count.Unlock()
	started, ours := p.started[e.GetInstanceId()]
	switch {
	case !ours:
		return
	case e.GetType() == "instance.started" && !started:
		p.started[e.GetInstanceId()] = true
		p.running++
	case e.GetType() == "instance.crashed" && started:
		p.crashed[e.GetInstanceId()] = true
	}
	p.show("%s", p.textLocked())
}

// prepare shows what the first instance waits for, until one runs.
func (p *startProgress) prepare(format string, args ...any) {
	p.count.Lock()
	defer p.count.Unlock()
	if p.running == 0 {
		p.show(format, args...)
	}
}

// fail counts failed starts, for which there are no events.
func (p *startProgress) fail(n int) {
	p.count.Lock()
	defer p.count.Unlock()
	if p.failed += n; p.failed == 0 {
		return
	}
	p.show("%s", p.textLocked())
}

func (p *startProgress) textLocked() string {
	text := fmt.Sprintf("started %d of %d", p.running, len(p.started))
	if p.failed > 0 {
		text += fmt.Sprintf(", %d failed", p.failed)
	}
	if len(p.crashed) > 0 {
		text += fmt.Sprintf(", %d crashed", len(p.crashed))
	}
	return text
}

// close stops the progress and removes its line.
func (p *startProgress) close() {
	p.cancel()
	<-p.ended
	p.end()
}
