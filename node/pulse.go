package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Pulse reports the node's health to a supervisor of the process.
type Pulse struct {
	// How often the node checks itself; 0 for never.
	Every time.Duration
	// Called after each successful check of the node's port, its agent and its part in the cluster.
	Beat func(Vitals)
	// Called once, when the node begins to leave, with the time that this may take.
	Leaving func(within time.Duration)
}

// Vitals describes a healthy node.
type Vitals struct {
	// The name of the leader; empty if none is known.
	Leader string
	// How many nodes are alive, including this one.
	Nodes int
	// How many live instances this node has.
	Instances int
}

// selfCheck is what a node checks for its [Pulse].
type selfCheck struct {
	pulse   Pulse
	conn    grpc.ClientConnInterface // to its own port
	cluster *cluster.Cluster
	agent   *agent.Agent
	log     *slog.Logger
}

// run checks the node regularly until ctx ends. A ticker alone would continue while
// everything else hangs. It doesn't check parts that wait for a disk or for other nodes: a restart
// would not help them, and instances keep running meanwhile.
func (c selfCheck) run(ctx context.Context) error {
	for range wake.Every(ctx, c.pulse.Every) {
		vitals, err := c.vitals(ctx)
		switch {
		case err == nil:
			c.pulse.Beat(vitals)
		case ctx.Err() == nil:
			c.log.WarnContext(ctx,
				"the node does not respond to its own health check; if that lasts, its supervisor restarts it", "err", err)
		}
	}
	return nil
}

// vitals checks the parts that a node can't work without.
func (c selfCheck) vitals(ctx context.Context) (Vitals, error) {
	ctx, cancel := context.WithTimeout(ctx, c.pulse.Every)
	defer cancel()
	if _, err := healthpb.NewHealthClient(c.conn).Check(ctx, &healthpb.HealthCheckRequest{}); err != nil {
		return Vitals{}, fmt.Errorf("call the node's own port: %w", err)
	}
	if err := c.cluster.Answer(ctx); err != nil {
		return Vitals{}, err
	}
	c.agent.Epoch() // needs the lock that each order takes
	v := Vitals{Instances: int(c.agent.Load().GetInstances())}
	leads := c.cluster.Leadership().NodeID
	for _, m := range c.cluster.Members() {
		if m.State == "alive" {
			v.Nodes++
		}
		if m.NodeID == leads {
			v.Leader = m.Name
		}
	}
	return v, nil
}
