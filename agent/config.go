package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/agent/crashlog"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// Config configures an agent. Zero fields get their defaults.
type Config struct {
	// NodeID and NodeName appear in each record. Both are required.
	NodeID, NodeName string
	// JournalDir is the directory of the journal, which lets a restarted agent resume its
	// instances. Default: no journal.
	JournalDir string
	// Logbook keeps the output, runs and slow calls of instances. Default: none.
	Logbook *logbook.Book
	// Clock tells the time for schedules, alarms, signed URLs and the garbage of volumes. Default:
	// this host's clock.
	Clock *clock.Clock
	// Crashes tells which guests have crashed this node before. Default: none.
	Crashes crashlog.Log
	// MaxInstances is the maximum number of live instances. Default 10,000, which take 600 MiB at
	// 60 KiB each.
	MaxInstances int
	// MaxMemory is the maximum sum of the planned memory of live instances, in bytes. Default: no
	// limit.
	MaxMemory uint64
	// MaxCPU is the maximum sum of the CPU shares of live instances, in millicores. Default: no
	// limit.
	MaxCPU int
	// LogBytes is the maximum memory for the output of one instance, in bytes, including overhead.
	// No memory is allocated before the first line. Default 1 MiB; minimum 4 KiB.
	LogBytes int
	// LogRate and LogBurst limit the output of an instance: bytes per second in the long run, and
	// bytes at once. Output beyond these limits is dropped, and a line in the log says so. The
	// defaults, 1 MiB and 4 MiB, are more than people can read and too little to slow down other
	// guests.
	LogRate, LogBurst int
	// StartTimeout limits how long an instance may wait for its compiled module after the last byte
	// was fetched. Default 10 minutes, for a large module on a small, busy machine.
	StartTimeout time.Duration
	// KeepEnded is how long the records of ended instances are kept. Default one hour.
	KeepEnded time.Duration
	// KeepRecords is the maximum number of ended instances whose records are kept, and KeepLogs the
	// number whose output is kept. Defaults 1,000 and 100.
	KeepRecords, KeepLogs int
	// KeepModules is how long a module is kept after its last reference. Default one hour.
	KeepModules time.Duration
	// Providers serve the capability calls of guests. Default: none, and each call returns an
	// error.
	Providers Providers
	// Process returns the resource usage of the agent's process, for the reports to the voters.
	// Default: not reported.
	Process func() Process
	// Requests returns how many HTTP requests this node has received, for the reports to the voters.
	// Default: not reported.
	Requests func() []*pb.RouteRequests
	// Cluster carries the calls of guests, and has the databases of objects. Default: guests can't
	// call components, apps or objects.
	Cluster objects.Cluster
	// SpecsOf returns the specs of an app's components. Default: apps have none.
	SpecsOf func(ctx context.Context, app string) ([]*pb.InstanceSpec, error)
	// Trials has what the trial of a release needs. Default: the node runs none.
	Trials Trials
	// Foreign reports whether an order comes from the leader of another cluster. Optional.
	Foreign func(*pb.Fence) bool
	// OnLeader is called when an order comes from a newer leader than the last one. Optional.
	OnLeader func(nodeID, addr string, term uint64)
	// Log is the agent's logger. Default: discard.
	Log *slog.Logger
	// Tracer traces the capability calls of guests. Default: no tracing.
	Tracer trace.Tracer
	// Registerer registers the agent's metrics. Default: none.
	Registerer prometheus.Registerer
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case c.NodeID == "" || c.NodeName == "":
		return fmt.Errorf("agent: node id %q and name %q: both are required", c.NodeID, c.NodeName)
	case c.MaxInstances < 0 || c.KeepRecords < 0 || c.KeepLogs < 0:
		return fmt.Errorf("agent: limits of %d instances, %d records, %d logs: must not be negative",
			c.MaxInstances, c.KeepRecords, c.KeepLogs)
	case c.LogBytes != 0 && c.LogBytes < 4<<10:
		return fmt.Errorf("agent: log size of %d bytes: must be at least 4096", c.LogBytes)
	case c.LogRate < 0 || c.LogBurst < 0:
		return fmt.Errorf("agent: log rate of %d bytes per second, burst of %d bytes: must not be negative", c.LogRate, c.LogBurst)
	case c.StartTimeout < 0 || c.KeepEnded < 0 || c.KeepModules < 0:
		return fmt.Errorf("agent: start timeout %s, keeping ended instances for %s and modules for %s: must not be negative",
			c.StartTimeout, c.KeepEnded, c.KeepModules)
	}
	return nil
}

func (c Config) withDefaults() Config {
	c.MaxInstances = orDefault(c.MaxInstances, 10_000)
	c.LogBytes = orDefault(c.LogBytes, 1<<20)
	c.LogRate = orDefault(c.LogRate, 1<<20)
	c.LogBurst = orDefault(c.LogBurst, max(4<<20, c.LogRate))
	c.StartTimeout = orDefault(c.StartTimeout, 10*time.Minute)
	c.KeepEnded = orDefault(c.KeepEnded, calendar.Hour)
	c.KeepRecords = orDefault(c.KeepRecords, 1000)
	c.KeepLogs = orDefault(c.KeepLogs, 100)
	c.KeepModules = orDefault(c.KeepModules, calendar.Hour)
	if c.Providers == nil {
		c.Providers = noProviders{}
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

func orDefault[T comparable](v, d T) T {
	var zero T
	if v == zero {
		return d
	}
	return v
}
