package node

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// measureEvery is how often a node looks how far back its histories reach.
const measureEvery = 15 * time.Second

// measureHistories keeps that in the disk's report until ctx ends. A history holds its lock while
// it writes, so heartbeats must not ask it.
func (n *node) measureHistories(ctx context.Context) error {
	for retry.Pause(ctx, measureEvery) {
		if n.budget.Restoring.Load() { // they have more room for a moment
			continue
		}
		all := map[string]*durationpb.Duration{}
		measure := func(of string, look func() (time.Time, bool)) {
			if since, full := look(); full {
				all[of] = durationpb.New(time.Since(since))
			}
		}
		for of, l := range map[string]*history.Log{"databases": n.databases.History(), "keys": n.replicas.History()} {
			if l != nil {
				measure(of, l.Full)
			}
		}
		measure("blobs", n.blobs.FullHistory)
		n.budget.FullHistories.Store(&all)
	}
	return nil
}
