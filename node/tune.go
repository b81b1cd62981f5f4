package node

import (
	"cmp"
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Tunable has the settings that can change while the node runs.
type Tunable struct {
	// The node's labels, for placing instances and providers.
	Labels map[string]string
	// The most that the node accepts: the number of instances, the sum of their planned memory in
	// bytes, and the sum of their CPU requests in millicores (0 for all cores). If a new limit is
	// lower than the present use, running instances continue.
	MaxInstances int
	MaxMemory    uint64
	MaxCPU       int
	// How long a node must be missing before its instances are started elsewhere.
	NodeLossGrace time.Duration
	// Limit for leaving the cluster at shutdown.
	DrainTimeout time.Duration
}

// followChanges applies changed settings while the node runs.
func (n *node) followChanges(ctx context.Context) error {
	for {
		select {
		case t := <-n.cfg.Changes:
			n.tune(t)
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *node) tune(t Tunable) {
	n.tuned.Store(&t)
	n.limitMemory(t.MaxMemory)
	n.agent.SetLimits(n.limits(&t))
	n.control.SetNodeLossGrace(t.NodeLossGrace)
	wake.Up(n.retuned) // register tells the leader
}

// limits returns the node's limits for instances.
func (n *node) limits(t *Tunable) agent.Limits {
	return agent.Limits{Instances: t.MaxInstances, Memory: t.MaxMemory, CPU: cmp.Or(t.MaxCPU, 1000*n.cores)}
}
