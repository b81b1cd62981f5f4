package node

import (
	"runtime/metrics"

	"github.com/prometheus/procfs"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/cluster"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// process returns the resource usage of this process.
func (n *node) process() agent.Process {
	return agent.Process{
		CPU: cpuTime(), Resident: resident(), DiskNearlyFull: n.budget.NearlyFull(), Disk: n.diskReport(),
		UDPSilent: n.cluster.UDPSilent(), Memory: memoryReport(n.memory),
	}
}

// usage returns what may explain why this node is slow. Without /proc, that is only its CPU time.
func usage() cluster.Usage {
	u := cluster.Usage{CPU: cpuTime()}
	self, err := procfs.Self()
	if err != nil {
		return u
	}
	if io, err := self.IO(); err == nil {
		u.DiskBytes = io.ReadBytes + io.WriteBytes
	}
	if interfaces, err := self.NetDev(); err == nil {
		delete(interfaces, "lo")
		for _, i := range interfaces { // bridges count the same packets again
			u.NetworkBytes = max(u.NetworkBytes, i.RxBytes+i.TxBytes)
		}
	}
	return u
}

// resident returns the memory that the process uses. Without /proc, it is the memory that Go has
// allocated from the operating system.
func resident() uint64 {
	if self, err := procfs.Self(); err == nil {
		if status, err := self.NewStatus(); err == nil && status.VmRSS > 0 {
			// The kernel counts a page of a snapshot once for each guest that has read it.
			return status.VmRSS - status.RssShmem + min(status.RssShmem, wasm.SnapshotBytes())
		}
	}
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
