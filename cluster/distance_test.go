package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestDistanceIsTheRoundTripToAMajority(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	d := &distances{nodeID: "self", pings: map[string][]time.Duration{}}
	ping := func(id string, count int, took time.Duration) {
		for range count {
			d.record(id, took)
		}
	}
	ping("near", timedPings, 2*ms)
	ping("far", timedPings, 50*ms)
	ping("farthest", timedPings, 90*ms)
	ping("moved", timedPings, ms)
	ping("moved", timedPings, 30*ms)
	ping("busy", 1, ms)
	ping("busy", timedPings-1, 40*ms)
	ping("new", timedPings-1, ms)
	for voters, want := range map[string]Distance{
		"self near far":                {2 * ms, 2 * ms},
		"self far farthest":            {50 * ms, 50 * ms},
		"self near moved far farthest": {30 * ms, 30 * ms},
		"self busy far":                {ms, 40 * ms},
		"self new far":                 {},
		"near far farthest":            {},
		"self":                         {},
	} {
		if got, known := d.toMajority(strings.Fields(voters)); got != want || known != (want != Distance{}) {
			t.Errorf("voters %s: %v, %t; want %v", voters, got, known, want)
		}
	}
}
