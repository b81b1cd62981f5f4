package fact

import (
	"maps"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// TranslatedMemory is the default memory limit of Spin apps and Workers, in bytes.
const TranslatedMemory = 256 << 20

// spareMemory is planned for each measured instance, since small guests easily double.
const spareMemory = 16 << 20

// HeldMemory returns the most memory that a live instance can hold on its node, in bytes. Guests
// for requests, jobs and messages don't count: they share what the others leave.
func HeldMemory(s *pb.InstanceSpec) uint64 {
	if ServesHTTP(s) && !s.GetProcess() || IsWorker(s) {
		return 0
	}
	return s.GetMemoryLimitBytes()
}

// IsMeasured reports whether the instances of a spec count with what they use. It also checks the
// limit, because a leader of an earlier version keeps the mark when it updates the limit.
func IsMeasured(s *pb.InstanceSpec) bool {
	return s.GetMemoryUnreserved() && (HeldMemory(s) == defaultMemory(s) || HasSchedule(s) && HeldMemory(s) == TranslatedMemory)
}

func defaultMemory(s *pb.InstanceSpec) uint64 {
	if s.GetProcess() {
		return ProcessMemory
	}
	return DefaultMemory
}

func withMemoryDefaults(s *pb.InstanceSpec) {
	if s.GetMemoryLimitBytes() == 0 {
		s.MemoryLimitBytes, s.MemoryUnreserved = defaultMemory(s), true
	}
	s.MemoryUnreserved = IsMeasured(s)
}

// ReservedMemory returns how much memory a live instance reserves on its node, in bytes.
func ReservedMemory(s *pb.InstanceSpec) uint64 {
	if IsMeasured(s) {
		return 0
	}
	return HeldMemory(s)
}

// PlannedMemory returns with how many bytes a live instance counts on its node. peak is the most
// that it has used, or 0 if that is unknown.
func PlannedMemory(s *pb.InstanceSpec, peak uint64) uint64 {
	switch {
	case !IsMeasured(s):
		return HeldMemory(s)
	case peak == 0:
		return DefaultMemory
	}
	return min(peak+peak/2+spareMemory, s.GetMemoryLimitBytes())
}

// NeededMemory returns how many bytes a node must have free to accept an instance. That is the
// limit of one guest for instances that hold no memory between requests.
func NeededMemory(s *pb.InstanceSpec, peak uint64) uint64 {
	if IsMeasured(s) {
		return PlannedMemory(s, peak)
	}
	return s.GetMemoryLimitBytes()
}

// Gauge estimates the memory of instances.
type Gauge struct {
	// Get returns a record, or nil.
	Get func(id string) *pb.Instance
	// Measured returns a peak that may be newer than the one in the record, or 0.
	Measured func(id string) uint64
}

// Peak returns the most memory that an instance has used. A new version is expected to use as much
// as the live instances that it replaces.
func (g Gauge) Peak(i *pb.Instance) uint64 {
	peak := max(i.GetUsage().GetMemoryPeakBytes(), g.Measured(i.GetInstanceId()))
	for _, id := range i.GetSpec().GetReplaces() {
		if old := g.Get(id); Live(old.GetStatus()) {
			peak = max(peak, old.GetUsage().GetMemoryPeakBytes(), g.Measured(id))
		}
	}
	return peak
}

// Planned returns the [PlannedMemory] of an instance.
func (g Gauge) Planned(i *pb.Instance) uint64 { return PlannedMemory(i.GetSpec(), g.Peak(i)) }

// Inherited returns how much planned memory an instance of a spec takes over on a node. The
// guests of two versions of a process count once, unless they run together.
func (g Gauge) Inherited(s *pb.InstanceSpec, nodeID string) (bytes uint64) {
	for _, id := range Follows(s) {
		if old := g.Get(id); succeeds(s, old) && old.GetNodeId() == nodeID {
			bytes = max(bytes, g.Planned(old))
		}
	}
	return bytes
}

func succeeds(s *pb.InstanceSpec, old *pb.Instance) bool {
	return Live(old.GetStatus()) && (TakesOver(s) || PausesProcess(s)) && !SharesDisk(s) && TakesOver(old.GetSpec())
}

// MemorySum adds up the memory of a node's live instances. It is not safe for concurrent use.
type MemorySum struct {
	fixed       uint64                  // the reservations of all but processes
	varying     map[string]*pb.Instance // processes and measured instances, by id
	ofProcesses uint64                  // the reservations of processes
	// Held is the sum of the [HeldMemory].
	Held uint64
	// Changes counts the calls of Add.
	Changes uint64
}

// Add adds a live instance, or removes it if n is -1.
func (m *MemorySum) Add(i *pb.Instance, n int) {
	m.Changes++
	m.Held += uint64(n) * HeldMemory(i.GetSpec()) // wraps to a subtraction for -1
	switch s := i.GetSpec(); {
	case !s.GetProcess() && !IsMeasured(s):
		m.fixed += uint64(n) * HeldMemory(s)
		return
	case n < 0:
		delete(m.varying, i.GetInstanceId())
	case m.varying == nil:
		m.varying = map[string]*pb.Instance{i.GetInstanceId(): i}
	default:
		m.varying[i.GetInstanceId()] = i
	}
	if !IsMeasured(i.GetSpec()) {
		m.ofProcesses = m.sum(func(i *pb.Instance) uint64 { return ReservedMemory(i.GetSpec()) })
	}
}

// Reserved returns the sum of the reservations.
func (m *MemorySum) Reserved() uint64 { return m.fixed + m.ofProcesses }

// Planned returns the sum of the planned memory.
func (m *MemorySum) Planned(g Gauge) uint64 { return m.fixed + m.sum(g.Planned) }

// Clone returns an independent copy.
func (m *MemorySum) Clone() *MemorySum {
	c := *m
	c.varying = maps.Clone(m.varying)
	return &c
}

// sum counts only the largest version of each process.
func (m *MemorySum) sum(size func(*pb.Instance) uint64) (bytes uint64) {
	for _, i := range m.varying {
		own, inherited := size(i), uint64(0)
		for _, id := range Follows(i.GetSpec()) {
			if old := m.varying[id]; succeeds(i.GetSpec(), old) {
				inherited = max(inherited, size(old))
			}
		}
		bytes += own - min(own, inherited)
	}
	return bytes
}
