package agent

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestMissedEventsAreCounted(t *testing.T) {
	f := newFacts("")
	f.record(&pb.Event{EventId: "first"})
	from := f.position()
	for n := range maxEvents {
		f.record(&pb.Event{EventId: fmt.Sprint(n)})
	}
	if f.since(from); f.tally.gaps != 0 {
		t.Error("a reader that missed nothing is counted")
	}
	f.record(&pb.Event{EventId: "last"})
	f.since(from)
	if recorded, gaps := f.eventCounts(); recorded != maxEvents+2 || gaps != 1 {
		t.Errorf("%d events and %d gaps, want %d and 1", recorded, gaps, maxEvents+2)
	}
}

func TestCallMetricsExistBeforeTheFirstCall(t *testing.T) {
	reg := prometheus.NewRegistry()
	newHost(t, "a", nil, func(c *Config) { c.Registerer = reg })
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]int{}
	for _, f := range families {
		series[f.GetName()] = len(f.GetMetric())
	}
	for name, want := range map[string]int{
		"wasmatrix_capability_invocation_latency_seconds": 22,
		"wasmatrix_capability_denied_total":               18,
		"wasmatrix_capability_messages_dropped_total":     1,
	} {
		if series[name] != want {
			t.Errorf("%s has %d series, want %d", name, series[name], want)
		}
	}
}
