package provider

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// pingsPerTimeout is how often a node tells the leader about a paused transaction, within the time
// after which the leader would roll it back.
const pingsPerTimeout = 5

// ping tells the leader that the process still runs, until [streamLink.stopPinging].
func (l *streamLink) ping(timeout time.Duration) {
	every, stream := timeout/pingsPerTimeout, l.stream
	ctx, cancel := context.WithCancel(l.life)
	done := make(chan struct{})
	first := time.AfterFunc(every, func() {
		defer close(done)
		for stream.Send(&pb.RunSQLRequest{More: true}) == nil { // the next statement finds out about an error
			if !retry.Pause(ctx, every) {
				return
			}
		}
	})
	l.endPings = func() {
		if cancel(); !first.Stop() {
			<-done
		}
	}
}

func (l *streamLink) stopPinging() {
	if l.endPings != nil {
		l.endPings()
		l.endPings = nil
	}
}

// heard notes that the guest's node has sent or taken a message.
func (s *served) heard() {
	if l, ok := s.link.(replicaLink); ok {
		l.Heard()
	}
}
