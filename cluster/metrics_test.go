package cluster

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// measured starts a node whose metrics can be read.
func measured(t *testing.T, cfg Config) (*testNode, func() map[string]float64) {
	t.Helper()
	registry := prometheus.NewRegistry()
	cfg.Registerer = registry
	n := start(t, cfg)
	return n, func() map[string]float64 {
		t.Helper()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		values := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				name := f.GetName()
				for _, l := range m.GetLabel() {
					name += " " + l.GetValue()
				}
				values[name] = m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
		return values
	}
}

func TestMetricsShowLeaderAndVoters(t *testing.T) {
	t.Parallel()
	first, ofFirst := measured(t, config(t, "n0"))
	second, ofSecond := measured(t, config(t, "n1", gossipAddr(first.cfg)))
	third := start(t, config(t, "n2", gossipAddr(first.cfg)))
	waitSettled(t, []*testNode{first, second, third})

	putNode(t, first, first.cfg.NodeID)
	leader, follower := ofFirst(), ofSecond()
	for name, want := range map[string]float64{
		"wasmatrix_raft_is_leader": 1, "wasmatrix_raft_is_voter": 1,
		"wasmatrix_raft_state leader": 1, "wasmatrix_raft_state follower": 0,
		"wasmatrix_raft_voters alive": 3, "wasmatrix_raft_voters dead": 0, "wasmatrix_gossip_members alive": 3,
		"wasmatrix_raft_last_contact_seconds": 0, "wasmatrix_raft_elections_total": 1,
	} {
		if got, there := leader[name]; !there || got != want {
			t.Errorf("on the leader %s is %v (exists: %t), want %v", name, got, there, want)
		}
	}
	for name, want := range map[string]float64{
		"wasmatrix_raft_is_leader": 0, "wasmatrix_raft_is_voter": 1,
		"wasmatrix_raft_state leader": 0, "wasmatrix_raft_state follower": 1,
		"wasmatrix_raft_term": leader["wasmatrix_raft_term"],
	} {
		if got, there := follower[name]; !there || got != want {
			t.Errorf("on a follower %s is %v (exists: %t), want %v", name, got, there, want)
		}
	}
	for _, name := range []string{
		"wasmatrix_raft_apply_seconds", "wasmatrix_raft_log_write_seconds", "wasmatrix_raft_log_bytes",
		"wasmatrix_raft_applied_index", "wasmatrix_raft_commit_index", "wasmatrix_raft_last_index",
	} {
		if leader[name] == 0 {
			t.Errorf("the leader has written to the log, but %s is 0", name)
		}
	}
	if follower["wasmatrix_raft_leader_changes_total"] == 0 {
		t.Error("a follower has not counted its first leader")
	}
}

// A voter finds the same leader again after it lost contact, or its vote.
func TestLeaderThatIsFoundAgainIsNoChange(t *testing.T) {
	t.Parallel()
	registry, m := prometheus.NewPedanticRegistry(), newMetrics()
	registry.MustRegister(m.leaders)
	for _, term := range []uint64{3, 3, 4, 4, 1_000_000_000} {
		m.follows(term)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if counted := families[0].GetMetric()[0].GetCounter().GetValue(); counted != 3 {
		t.Errorf("%v changes, want 3", counted)
	}
}

func TestMetricsCountADeadNode(t *testing.T) {
	t.Parallel()
	first, read := measured(t, config(t, "n0"))
	second := start(t, config(t, "n1", gossipAddr(first.cfg)))
	waitSettled(t, []*testNode{first, second})
	second.kill()
	waitFor(t, "the dead node to be counted", func() string {
		now := read()
		failed, dead := now["wasmatrix_gossip_failed_probes_total"], now["wasmatrix_gossip_members dead"]
		if failed == 0 || dead != 1 {
			return fmt.Sprintf("%v failed probes, %v dead", failed, dead)
		}
		return ""
	})
}

func TestSnapshotTimestampSurvivesARestart(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n0")
	n, read := measured(t, cfg)
	waitSettled(t, []*testNode{n})
	if at := read()["wasmatrix_raft_snapshot_timestamp_seconds"]; at != 0 {
		t.Fatalf("a new node has a snapshot of %v", at)
	}
	putNode(t, n, cfg.NodeID)
	if err := n.seats.raft().Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	taken := read()
	at, index := taken["wasmatrix_raft_snapshot_timestamp_seconds"], taken["wasmatrix_raft_snapshot_index"]
	if at == 0 || index == 0 {
		t.Fatalf("after a snapshot its time is %v and its index %v", at, index)
	}
	n.kill()
	_, read = measured(t, cfg)
	again := read()["wasmatrix_raft_snapshot_timestamp_seconds"]
	if off := again - at; off < -5 || off > 0 {
		t.Errorf("after a restart the timestamp is off by %v seconds", off)
	}
}
