package view

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// askUsageTimeout limits how long an agent may take to return the current usage of one
	// instance. After that, the last reported usage is returned, which is some seconds old.
	askUsageTimeout = 300 * time.Millisecond
	// shortestUse is the shortest time between two reports from which CPU usage is computed.
	shortestUse = time.Second
	// usedLately is how long a reported CPU usage counts as current. Agents don't report idle
	// instances again.
	usedLately = 2 * vitals.Period
)

// Usages holds the latest resource usage of instances that agents report between record changes.
// Usage is not part of the replicated records: it causes no revision, no event and no wake-up, and
// a lost update is corrected by the next one.
type Usages struct {
	mu sync.Mutex // guards newest

	newest map[string]used // by instance id

	sums memorySums
}

// used is the usage of one instance. It is small, as there may be 100,000 of them.
type used struct {
	generation         uint64
	cpu                time.Duration
	fuel, memory, peak uint64

	// The CPU usage is measured from this time, and from this CPU time.
	counted time.Time
	before  time.Duration
	cores   float64
}

func newUsages() *Usages { return &Usages{newest: map[string]used{}} }

// Hear adds the usage that an agent reported.
func (u *Usages) Hear(told []*pb.InstanceUsage, now time.Time) {
	if len(told) == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, t := range told {
		was, known := u.newest[t.GetInstanceId()]
		if t.GetGeneration() < was.generation { // the instance has moved since
			continue
		}
		is := was
		is.generation, is.memory = t.GetGeneration(), t.GetUsage().GetMemoryBytes()
		is.cpu = max(was.cpu, t.GetUsage().GetCpuTime().AsDuration())
		is.fuel = max(was.fuel, t.GetUsage().GetFuel())
		is.peak = max(was.peak, t.GetUsage().GetMemoryPeakBytes())
		is.count(known && was.generation == is.generation, now)
		u.newest[t.GetInstanceId()] = is
	}
}

// count updates the CPU usage. After a long silence it assumes one period between reports, since
// idle instances are not reported. A guest uses at most one core.
func (u *used) count(goesOn bool, now time.Time) {
	if !goesOn {
		u.counted, u.before, u.cores = now, u.cpu, 0
		return
	}
	if took := min(now.Sub(u.counted), vitals.Period); took >= shortestUse {
		u.cores = min((u.cpu-u.before).Seconds()/took.Seconds(), 1)
		u.counted, u.before = now, u.cpu
	}
}

// of returns the known usage of a record's instance, or nil.
func (u *Usages) of(i *pb.Instance, now time.Time) *pb.Usage {
	u.mu.Lock()
	is, known := u.newest[i.GetInstanceId()]
	u.mu.Unlock()
	if !known {
		return nil
	}
	usage := &pb.Usage{CpuTime: durationpb.New(is.cpu), Fuel: is.fuel, MemoryPeakBytes: is.peak}
	if is.generation == i.GetGeneration() {
		usage.MemoryBytes = is.memory
		if now.Sub(is.counted) < usedLately {
			usage.CpuUsedCores = is.cores
		}
	}
	return usage
}

// Join returns the record with its latest known usage.
func (u *Usages) Join(i *pb.Instance) *pb.Instance { return fact.WithUsage(i, u.of(i, time.Now())) }

// JoinAll replaces each record by one with its latest known usage.
func (u *Usages) JoinAll(all []*pb.Instance) {
	now := time.Now()
	for n, i := range all {
		all[n] = fact.WithUsage(i, u.of(i, now))
	}
}

// all returns the known usage of some instances, in the form in which agents report it.
func (u *Usages) all(instances []*pb.Instance) (known []*pb.InstanceUsage) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, i := range instances {
		if is, ok := u.newest[i.GetInstanceId()]; ok {
			known = append(known, &pb.InstanceUsage{InstanceId: i.GetInstanceId(), Generation: is.generation, Usage: &pb.Usage{
				CpuTime: durationpb.New(is.cpu), Fuel: is.fuel, MemoryBytes: is.memory, MemoryPeakBytes: is.peak,
			}})
		}
	}
	return known
}

// Keep forgets the usage of instances that are no longer known. It calls known without the lock,
// because placement reads the usage while it holds the ledger's lock.
func (u *Usages) Keep(known func(id string) bool) {
	u.mu.Lock()
	ids := slices.AppendSeq(make([]string, 0, len(u.newest)), maps.Keys(u.newest))
	u.mu.Unlock()
	unknown := slices.DeleteFunc(ids, known)
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, id := range unknown {
		delete(u.newest, id)
	}
}

// UsageReader gets the usage of single instances.
type UsageReader struct {
	nodes     *Directory
	reporters *Reporters
	usages    *Usages
	log       *slog.Logger
}

// Now asks the agent of an instance that is running or starting for its current usage and
// preparation. If the agent doesn't answer at once, it returns the usage that was reported last.
func (u *UsageReader) Now(ctx context.Context, i *pb.Instance) (*pb.Instance, *pb.Preparation) {
	i = u.usages.Join(i)
	asks := i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING ||
		i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STARTING
	if !asks || !u.reporters.Reporting(i.GetNodeId()) {
		return i, nil
	}
	m, ok := u.nodes.Member(i.GetNodeId())
	if !ok || !Reachable(m) {
		return i, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askUsageTimeout)
	defer cancel()
	agent := u.nodes.Agent(m)
	resp, err := agent.QueryInstance(ctx, &pb.NodeAgentServiceQueryInstanceRequest{InstanceId: i.GetInstanceId()})
	if err != nil {
		u.log.DebugContext(ctx, "agent didn't report an instance's usage in time; using its last report",
			"instance_id", i.GetInstanceId(), "peer", m.Name, "err", err)
		return i, nil
	}
	now := resp.GetInstance()
	if now.GetGeneration() != i.GetGeneration() {
		return i, nil
	}
	if now.GetUsage() != nil {
		now.Usage.CpuUsedCores = i.GetUsage().GetCpuUsedCores()
	}
	if fact.HasSchedule(i.GetSpec()) { // a move must not repeat a run that has not been reported yet
		i = proto.CloneOf(i)
		i.ScheduledRuns = now.GetScheduledRuns()
	}
	return fact.WithUsage(i, now.GetUsage()), resp.GetPreparation()
}
