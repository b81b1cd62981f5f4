package agent

import (
	"context"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Limits restrict what runs on the node at the same time: the number of live instances, the sum of
// their planned memory in bytes, and the sum of their CPU shares in millicores. A sum of 0 means no
// limit.
type Limits struct {
	Instances int
	Memory    uint64
	CPU       int
}

// SetLimits changes the limits. Instances that already run are not affected.
func (a *Agent) SetLimits(l Limits) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cfg.MaxInstances, a.cfg.MaxMemory, a.cfg.MaxCPU = l.Instances, l.Memory, l.CPU
}

// limits returns the current limits.
func (a *Agent) limits() Limits {
	a.mu.Lock()
	defer a.mu.Unlock()
	return Limits{a.cfg.MaxInstances, a.cfg.MaxMemory, a.cfg.MaxCPU}
}

// checkLimitsLocked returns an error if one more instance would exceed the limits. If the instance
// replaces another one, that one doesn't count. used is the usage on earlier nodes.
func (a *Agent) checkLimitsLocked(spec *pb.InstanceSpec, used *pb.Usage, replaced *instance) *rpc.Error {
	now := a.facts.load()
	if replaced != nil {
		now.instances--
		now.cpu -= uint64(replaced.rec.Load().GetSpec().GetCpuMillicores())
	}
	if now.instances >= a.cfg.MaxInstances {
		return rpc.Errorf(rpc.ResourceExhausted, "node %s already runs %d instances of at most %d; see --max-instances",
			a.cfg.NodeName, now.instances, a.cfg.MaxInstances).
			With("instances", strconv.Itoa(now.instances)).With("max_instances", strconv.Itoa(a.cfg.MaxInstances))
	}
	if err := a.checkMemoryLocked(&pb.Instance{Spec: spec, Usage: used}, replaced); err != nil {
		return err
	}
	if need, most := uint64(spec.GetCpuMillicores()), uint64(a.cfg.MaxCPU); need > 0 && most > 0 && now.cpu+need > most {
		return rpc.Errorf(rpc.ResourceExhausted,
			"the instance needs %d millicores of CPU, but node %s has already committed %d of %d; see --max-cpu",
			need, a.cfg.NodeName, now.cpu, most).
			With("committed_cpu", strconv.FormatUint(now.cpu, 10)).With("max_cpu", strconv.FormatUint(most, 10))
	}
	return nil
}

func (a *Agent) checkMemoryLocked(next *pb.Instance, replaced *instance) *rpc.Error {
	most, g := a.cfg.MaxMemory, a.gaugeLocked()
	if most == 0 || a.facts.heldMemory()+next.GetSpec().GetMemoryLimitBytes() <= most {
		return nil // measuring thousands of guests for each start would be slow
	}
	planned, freed := a.facts.memorySum().Planned(g), g.Inherited(next.GetSpec(), a.cfg.NodeID)
	if replaced != nil {
		freed = max(freed, g.Planned(replaced.rec.Load()))
	}
	if need := fact.NeededMemory(next.GetSpec(), g.Peak(next)); need > freed && planned+need-freed > most {
		return rpc.Errorf(rpc.ResourceExhausted,
			"the instance needs %d bytes of memory, but node %s has already committed %d of %d bytes; see --max-memory",
			need-freed, a.cfg.NodeName, planned, most).
			With("committed_memory", strconv.FormatUint(planned, 10)).With("max_memory", strconv.FormatUint(most, 10))
	}
	return nil
}

// gaugeLocked estimates memory from the guests of this node. The lock must be held during its use.
func (a *Agent) gaugeLocked() fact.Gauge {
	return fact.Gauge{Get: a.facts.get, Measured: func(id string) uint64 {
		if i := a.live[id]; i != nil {
			return i.usage().GetMemoryPeakBytes()
		}
		return 0
	}}
}

// plannedMemory returns with how much memory the live instances count when another one is admitted.
func (a *Agent) plannedMemory() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.facts.memorySum().Planned(a.gaugeLocked())
}

// noteFuelEvery is the interval at which the journal records the fuel used by instances with a
// budget.
const noteFuelEvery = time.Second

// noteFuel records used fuel in the journal, so that a crash of the node doesn't refill the
// budgets. A crash loses at most the fuel used in the last second, or a hundredth of the budget.
func (a *Agent) noteFuel(ctx context.Context) error {
	for retry.Pause(ctx, noteFuelEvery) {
		for _, i := range a.budgeted() {
			a.recorder.noteUsage(i)
		}
	}
	return ctx.Err()
}

// budgeted returns the live instances that have a fuel budget.
func (a *Agent) budgeted() []*instance {
	a.mu.Lock()
	defer a.mu.Unlock()
	var all []*instance
	for _, i := range a.live {
		if i.rec.Load().GetSpec().GetFuel() > 0 {
			all = append(all, i)
		}
	}
	return all
}
