package api

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Vitals describes the load of a node.
type Vitals struct {
	// CPU cores used by the process, averaged over the last seconds, and available cores.
	CPUUsedCores  float64 `json:"cpu_used_cores"`
	CPUCores      uint32  `json:"cpu_cores"`
	ResidentBytes uint64  `json:"resident_bytes"`
	// Uptime of the agent, and starts and crashes of guests since then.
	UpSeconds float64 `json:"up_seconds"`
	Starts    uint64  `json:"starts"`
	Crashes   uint64  `json:"crashes"`
	// CPU cores and linear memory used by guests, and their CPU time since the agent started.
	GuestCPUUsedCores float64 `json:"guest_cpu_used_cores"`
	GuestMemoryBytes  uint64  `json:"guest_memory_bytes"`
	GuestCPUSeconds   float64 `json:"guest_cpu_seconds"`
	// Why new instances may fail on this node; empty if its disk is fine.
	DiskProblem string `json:"disk_problem"`
	// In the last minute, work has failed or waited long for lack of memory.
	ShortOfMemory bool `json:"short_of_memory"`
	// Null until the node has reported it.
	Memory *Memory `json:"memory"`
}

func fromVitals(v *pb.NodeVitals) *Vitals {
	if v == nil {
		return nil
	}
	return &Vitals{
		CPUUsedCores:      v.GetCpuUsedCores(),
		CPUCores:          v.GetCpuCores(),
		ResidentBytes:     v.GetResidentBytes(),
		UpSeconds:         v.GetUpFor().AsDuration().Seconds(),
		Starts:            v.GetStarts(),
		Crashes:           v.GetCrashes(),
		GuestCPUUsedCores: v.GetGuestCpuUsedCores(),
		GuestMemoryBytes:  v.GetGuestMemoryBytes(),
		GuestCPUSeconds:   v.GetGuestCpuTime().AsDuration().Seconds(),
		DiskProblem:       v.GetDiskProblem(),
		ShortOfMemory:     v.GetShortOfMemory(),
		Memory:            fromMemory(v.GetMemoryBudget()),
	}
}

// CallRates describes the rate and latency of capability calls.
type CallRates struct {
	CallsPerSecond  float64 `json:"calls_per_second"`
	ErrorsPerSecond float64 `json:"errors_per_second"`
	// Latency percentiles. Null if there were no calls.
	LatencyP50Seconds *float64 `json:"latency_p50_seconds"`
	LatencyP99Seconds *float64 `json:"latency_p99_seconds"`
}

// FromCallRates converts rates.
func FromCallRates(r *pb.CallRates) CallRates {
	return CallRates{
		CallsPerSecond: r.GetCallsPerSecond(), ErrorsPerSecond: r.GetErrorsPerSecond(),
		LatencyP50Seconds: seconds(r.GetLatencyP50()), LatencyP99Seconds: seconds(r.GetLatencyP99()),
	}
}

func seconds(d *durationpb.Duration) *float64 {
	if d == nil {
		return nil
	}
	s := d.AsDuration().Seconds()
	return &s
}

// History contains samples of the last minutes.
type History struct {
	PeriodSeconds float64 `json:"period_seconds"`
	WindowSeconds float64 `json:"window_seconds"`
	// Time since which the leader has collected samples.
	Since *time.Time `json:"since"`
	// Oldest first.
	Samples []Sample `json:"samples"`
}

// Sample describes the cluster during a few seconds.
type Sample struct {
	// End and length of the period.
	Time        *time.Time `json:"time"`
	SpanSeconds float64    `json:"span_seconds"`
	// Instances by status at the end of the period.
	Instances        map[string]uint32 `json:"instances"`
	StartsPerSecond  float64           `json:"starts_per_second"`
	CrashesPerSecond float64           `json:"crashes_per_second"`
	// Calls to all providers.
	Calls CallRates `json:"calls"`
	// CPU cores used by guests on all nodes.
	GuestCPUUsedCores float64 `json:"guest_cpu_used_cores"`
	// HTTP requests for guests.
	Requests CallRates `json:"requests"`
}

// FromHistory converts a history.
func FromHistory(h *pb.GetHistoryResponse) History {
	shape := History{
		PeriodSeconds: h.GetPeriod().AsDuration().Seconds(),
		WindowSeconds: h.GetWindow().AsDuration().Seconds(),
		Since:         timeOf(h.GetSince()),
		Samples:       make([]Sample, 0, len(h.GetSamples())),
	}
	for _, s := range h.GetSamples() {
		instances := s.GetInstances()
		if instances == nil {
			instances = map[string]uint32{}
		}
		shape.Samples = append(shape.Samples, Sample{
			Time: timeOf(s.GetTime()), SpanSeconds: s.GetSpan().AsDuration().Seconds(), Instances: instances,
			StartsPerSecond: s.GetStartsPerSecond(), CrashesPerSecond: s.GetCrashesPerSecond(), Calls: FromCallRates(s.GetCalls()),
			GuestCPUUsedCores: s.GetGuestCpuUsedCores(), Requests: FromCallRates(s.GetRequests()),
		})
	}
	return shape
}
