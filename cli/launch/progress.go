package launch

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/events"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// startProgress shows how many instances have started. The request returns only when all have
// started or failed, so this counts events.
type startProgress struct {
	*output.Progress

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
func watchStarts(ctx context.Context, c *client.Client, ids []string) *startProgress {
	ctx, cancel := context.WithCancel(ctx)
	p := &startProgress{
		Progress: c.IO.Progress(), cancel: cancel, ended: make(chan struct{}),
		started: make(map[string]bool, len(ids)), crashed: map[string]bool{},
	}
	if p.Hidden() || len(ids) == 1 {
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
		_, _ = events.Watch(ctx, c, req, func(e *pb.Event) error {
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
	p.Show("%s", p.textLocked())
}

// prepare shows what the first instance waits for, until one runs.
func (p *startProgress) prepare(format string, args ...any) {
	p.count.Lock()
	defer p.count.Unlock()
	if p.running == 0 {
		p.Show(format, args...)
	}
}

// fail counts failed starts, for which there are no events.
func (p *startProgress) fail(n int) {
	p.count.Lock()
	defer p.count.Unlock()
	if p.failed += n; p.failed == 0 {
		return
	}
	p.Show("%s", p.textLocked())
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
	p.End()
}
