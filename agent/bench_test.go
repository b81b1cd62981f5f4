//go:build all

package agent

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// BenchmarkStart measures the time from the start order to its answer, for one instance at a time
// and a module that is already compiled. It runs with and without a journal.
func BenchmarkStart(b *testing.B) {
	for name, dir := range map[string]string{"NoJournal": "", "Journal": filepath.Join(b.TempDir(), "journal")} {
		b.Run(name, func(b *testing.B) {
			h := newHost(b, "n1", nil, func(c *Config) { c.JournalDir = dir })
			s := spec(h.push(actor(b)), "sleep", "3600000")
			h.Resume(nil)
			var took []time.Duration
			for b.Loop() {
				id := newID()
				began := time.Now()
				resp, err := h.client.StartInstance(context.Background(), &pb.NodeAgentServiceStartInstanceRequest{
					Fence: fence, Spec: s, Orders: []*pb.StartOrder{{InstanceId: id, Generation: 1}},
				})
				took = append(took, time.Since(began))
				if err != nil || len(resp.GetInstances()) != 1 {
					b.Fatalf("start: %v, %v", resp, err)
				}
				h.stopOne(id, true)
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
		})
	}
}
