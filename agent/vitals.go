package agent

import (
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Process is the resource usage of the agent's process.
type Process struct {
	CPU      time.Duration // CPU time so far
	Resident uint64        // resident memory in bytes

	// How much space the disk with the node's data has, if that is little. Otherwise empty.
	DiskNearlyFull string
	Disk           *pb.DiskBudget
	Memory         *pb.MemoryBudget
	// The ids of live nodes that don't answer this one over UDP.
	UDPSilent []string
}

// counts holds how often things have happened since the agent started.
type counts struct {
	began           time.Time
	cores           int // before docs/internals/decisions/005-spare-processors.md adds any
	starts, crashes atomic.Uint64
}

// vitals returns the node's load and vitals for a heartbeat. It asks the operating system, so it is
// too slow for the report of each change.
func (a *Agent) vitals() *pb.NodeLoad {
	m := a.facts.load().message()
	m.UpFor = durationpb.New(time.Since(a.guests.counts.began))
	m.CpuCores = uint32(a.guests.counts.cores)
	if a.cfg.Process != nil {
		p := a.cfg.Process()
		m.CpuTime, m.ResidentBytes = durationpb.New(p.CPU), p.Resident
		m.DiskNearlyFull, m.DiskProblem = p.DiskNearlyFull != "", p.DiskNearlyFull
		m.UdpSilentIds, m.Disk, m.MemoryBudget = p.UDPSilent, p.Disk, p.Memory
	}
	if a.recorder.journal != nil {
		if trouble := a.recorder.journal.Trouble(); trouble != nil {
			m.DiskProblem = clip(trouble.Error())
		}
	}
	m.Crashes, m.Starts = a.guests.counts.crashes.Load(), a.guests.counts.starts.Load()
	m.Calls = a.guests.calls.counts.Message()
	if a.cfg.Requests != nil {
		m.Requests = a.cfg.Requests()
	}
	m.ShortOfMemory = a.handlers.memory.Short() || a.engine.Memory().Short()
	m.VolumeBytes, m.StuckInstanceIds = a.volumeBytes(), a.stuckProcesses()
	guests := a.engine.Totals()
	m.GuestCpuTime, m.GuestMemoryBytes = durationpb.New(guests.CPU), guests.Memory
	return m
}

// volumeBytes returns what the volumes of the live instances have, by their ids.
func (a *Agent) volumeBytes() map[string]uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := map[string]uint64{}
	for id, i := range a.live {
		if used := i.volumeBytes.Load(); used != nil {
			all[id] = *used
		}
	}
	return all
}
