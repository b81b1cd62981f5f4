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
// their memory limits in bytes, and the sum of their CPU shares in millicores. A sum of 0 means no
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
// replaces another one, that one doesn't count.
func (a *Agent) checkLimitsLocked(spec *pb.InstanceSpec, replaced *instance) *rpc.Error {
	now := a.facts.load()
	if replaced != nil {
		now.instances--
		now.memory -= fact.ReservedMemory(replaced.rec.Load().GetSpec())
		now.cpu -= uint64(replaced.rec.Load().GetSpec().GetCpuMillicores())
	}
	if now.instances >= a.cfg.MaxInstances {
		return rpc.Errorf(rpc.ResourceExhausted, "node %s already runs %d instances of at most %d; see --max-instances",
			a.cfg.NodeName, now.instances, a.cfg.MaxInstances).
			With("instances", strconv.Itoa(now.instances)).With("max_instances", strconv.Itoa(a.cfg.MaxInstances))
	}
	need := spec.GetMemoryLimitBytes() // requests need it, too
	if a.cfg.MaxMemory > 0 && (need > a.cfg.MaxMemory || now.memory > a.cfg.MaxMemory-need) {
		return rpc.Errorf(rpc.ResourceExhausted,
			"the instance needs %d bytes of memory, but node %s has already committed %d of %d bytes; see --max-memory",
			need, a.cfg.NodeName, now.memory, a.cfg.MaxMemory).
			With("committed_memory", strconv.FormatUint(now.memory, 10)).
			With("max_memory", strconv.FormatUint(a.cfg.MaxMemory, 10))
	}
	if need, most := uint64(spec.GetCpuMillicores()), uint64(a.cfg.MaxCPU); need > 0 && most > 0 && now.cpu+need > most {
		return rpc.Errorf(rpc.ResourceExhausted,
			"the instance needs %d millicores of CPU, but node %s has already committed %d of %d; see --max-cpu",
			need, a.cfg.NodeName, now.cpu, most).
			With("committed_cpu", strconv.FormatUint(now.cpu, 10)).With("max_cpu", strconv.FormatUint(most, 10))
	}
	return nil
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
