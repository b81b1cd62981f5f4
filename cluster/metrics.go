package cluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// metrics counts events of this node's cluster part. Everything else is read at each scrape, but
// never from the disk: a hanging disk must not block /metrics, which reports it.
//
// Raft's and memberlist's own metrics are not used, because they go to one sink per process, which
// several nodes in one process would share.
type metrics struct {
	elections, leaders, hangs       prometheus.Counter
	failedProbes, refutes, mutedUDP prometheus.Counter
	apply, logWrite                 prometheus.Histogram
	diskScore, worstScore           prometheus.Gauge

	logBytes   atomic.Int64
	term       atomic.Uint64 // of the last counted leader
	snapshotAt atomic.Int64  // time of the newest snapshot, in Unix milliseconds; 0 without one
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	// From a disk with a write cache to a hang that cuts the Raft connections, after five seconds.
	writes := prometheus.ExponentialBucketsRange(0.0005, 8, 15)
	return &metrics{
		elections: counter("wasmatrix_raft_elections_total", "Elections in which this node was a candidate."),
		leaders: counter("wasmatrix_raft_leader_changes_total",
			"Elections of a leader that this voter observed, including the one that it found at its start."),
		hangs: counter("wasmatrix_raft_log_hangs_total",
			"Writes of the Raft log that hung or failed, so that this node suspended its Raft traffic."),
		failedProbes: counter("wasmatrix_gossip_failed_probes_total",
			"Failed probes, after which this node suspected another node to be dead."),
		refutes: counter("wasmatrix_gossip_refutes_total", "Times that this node had to refute a suspicion that it is dead."),
		mutedUDP: counter("wasmatrix_gossip_udp_failures_total",
			"Probes that reached a node by TCP but not by UDP, for example because of a firewall."),
		diskScore: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "wasmatrix_health_disk_score", Help: "Recent trouble of this node's disk, from 0 to 1. At 1, the node is found sick.",
		}),
		worstScore: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "wasmatrix_health_link_score",
			Help: "Recent trouble of the worst link from this voter to another node, from 0 to 1. At 1, that node is found slow.",
		}),
		apply: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "wasmatrix_raft_apply_seconds", Buckets: writes,
			Help: "Duration of metadata writes on the leader, from request to effect.",
		}),
		logWrite: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "wasmatrix_raft_log_write_seconds", Buckets: writes,
			Help: "Duration of writes to the Raft log on disk, including the sync.",
		}),
	}
}

// heard counts events that memberlist reports only in its log.
func (m *metrics) heard(line string) {
	switch {
	case strings.Contains(line, "Suspect ") && strings.Contains(line, "no acks received"):
		m.failedProbes.Inc()
	case strings.Contains(line, "Refuting a suspect message"), strings.Contains(line, "Refuting a dead message"):
		m.refutes.Inc()
	case strings.Contains(line, "over TCP but UDP probes failed"):
		m.mutedUDP.Inc()
	}
}

// follows counts the leader of a term. A voter that lost contact to the leader, or its vote, often
// finds the same one again.
func (m *metrics) follows(term uint64) {
	if m.term.Swap(term) != term {
		m.leaders.Inc()
	}
}

// observed counts events that Raft reports to observers.
func (m *metrics) observed(o *raft.Observation) {
	switch what := o.Data.(type) {
	case raft.RaftState:
		if what == raft.Candidate {
			m.elections.Inc()
		}
	case raft.LeaderObservation:
		if what.LeaderID != "" {
			m.follows(o.Raft.CurrentTerm())
		}
	}
}

// wrote records a write to the log and the size of its file.
func (m *metrics) wrote(path string, took time.Duration) {
	m.logWrite.Observe(took.Seconds())
	if info, err := os.Stat(path); err == nil {
		m.logBytes.Store(info.Size())
	}
}

// scored records the levels of the scores.
func (m *metrics) scored(disk health.Disk, links health.Links) {
	worst := 0.0
	for _, l := range links {
		worst = max(worst, l.Level)
	}
	m.diskScore.Set(disk.Level)
	m.worstScore.Set(worst)
}

// datedSnapshots records when snapshots are taken.
type datedSnapshots struct {
	*raftlink.Snapshots

	metrics *metrics
}

// look records the time of the newest existing snapshot, which is the last part of its id.
func (s datedSnapshots) look() error {
	all, err := s.List()
	if err != nil || len(all) == 0 {
		return err
	}
	ms, err := strconv.ParseInt(all[0].ID[strings.LastIndexByte(all[0].ID, '-')+1:], 10, 64)
	if err != nil {
		return fmt.Errorf("snapshot %q has no time in its id: %w", all[0].ID, err)
	}
	s.metrics.snapshotAt.Store(ms)
	return nil
}

// Create starts a snapshot.
func (s datedSnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.Snapshots.Create(v, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	return datedSink{sink, s.metrics}, nil
}

type datedSink struct {
	raft.SnapshotSink

	metrics *metrics
}

// Close completes the snapshot.
func (s datedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.metrics.snapshotAt.Store(time.Now().UnixMilli())
	}
	return err
}

// register registers the counted metrics, and those that are read from the parts at each scrape.
func (m *metrics) register(cfg Config, seats *seatKeeper, overview *overview, gossip *gossip) error {
	if cfg.Registerer == nil {
		return nil
	}
	gauge := func(name, help string, read func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read)
	}
	for _, one := range []prometheus.Collector{
		m.elections, m.leaders, m.hangs, m.failedProbes, m.refutes, m.mutedUDP, m.apply, m.logWrite, m.diskScore, m.worstScore,
		gauge("wasmatrix_health_set_aside", "1 if this node is set aside because its host is sick, otherwise 0.",
			func() float64 { return oneIf(gossip.scores.aside.Load()) }),
		gauge("wasmatrix_raft_is_leader",
			"1 if this node is the leader, otherwise 0.", func() float64 { return oneIf(overview.leadership().Self) }),
		gauge("wasmatrix_raft_is_voter",
			"1 if this node is a Raft voter, otherwise 0.",
			func() float64 { return oneIf(contains(seats.configuredVoters(), cfg.NodeID)) }),
		gauge("wasmatrix_raft_term", "Current Raft term.", func() float64 { return float64(seats.raft().CurrentTerm()) }),
		gauge("wasmatrix_raft_commit_index",
			"Latest entry of the Raft log that is committed, as far as this node knows.",
			func() float64 { return float64(seats.raft().CommitIndex()) }),
		gauge("wasmatrix_raft_applied_index",
			"Latest entry of the Raft log that this node has applied.", func() float64 { return float64(seats.raft().AppliedIndex()) }),
		gauge("wasmatrix_raft_last_index",
			"Latest entry in the Raft log of this node.", func() float64 { return float64(seats.raft().LastIndex()) }),
		gauge("wasmatrix_raft_log_bytes",
			"Size of the Raft log file after the last write.", func() float64 { return float64(m.logBytes.Load()) }),
		gauge("wasmatrix_raft_snapshot_timestamp_seconds",
			"Unix time of the latest metadata snapshot on this node, or 0 if there is none.",
			func() float64 { return float64(m.snapshotAt.Load()) / 1000 }),
		gauge("wasmatrix_gossip_health_score",
			"Health of gossip on this node. 0 is healthy; higher values mean that it lacks CPU or network capacity.",
			func() float64 { return float64(gossip.list.GetHealthScore()) }),
		newStates(cfg.NodeID, seats, overview),
	} {
		if err := cfg.Registerer.Register(one); err != nil {
			return fmt.Errorf("register the metrics of the cluster: %w", err)
		}
	}
	return nil
}

// states collects the metrics that have a label for the state.
type states struct {
	nodeID   string
	seats    *seatKeeper
	overview *overview

	raft, contact, snapshot, voters *prometheus.Desc
	members                         *prometheus.Desc
}

var _ prometheus.Collector = (*states)(nil)

func newStates(nodeID string, seats *seatKeeper, overview *overview) *states {
	return &states{
		nodeID: nodeID, seats: seats, overview: overview,
		raft: prometheus.NewDesc("wasmatrix_raft_state",
			"1 for the current Raft state of this node, 0 for the others. Non-voters are followers.", []string{"state"}, nil),
		contact: prometheus.NewDesc("wasmatrix_raft_last_contact_seconds",
			"Time since this voter last heard from the leader. "+
				"0 on the leader; missing on non-voters and before the first contact.", nil, nil),
		snapshot: prometheus.NewDesc("wasmatrix_raft_snapshot_index",
			"Latest entry of the Raft log that is included in a snapshot.", nil, nil),
		voters: prometheus.NewDesc("wasmatrix_raft_voters",
			"Raft voters by their state in gossip. Missing on non-voters.", []string{"state"}, nil),
		members: prometheus.NewDesc("wasmatrix_gossip_members",
			"Nodes known by gossip by state, including this node.", []string{"state"}, nil),
	}
}

// Describe implements [prometheus.Collector].
func (s *states) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{s.raft, s.contact, s.snapshot, s.voters, s.members} {
		to <- d
	}
}

// Collect implements [prometheus.Collector].
func (s *states) Collect(to chan<- prometheus.Metric) {
	r := s.seats.raft()
	tell := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	now := r.State()
	for _, state := range []raft.RaftState{raft.Follower, raft.Candidate, raft.Leader, raft.Shutdown} {
		tell(s.raft, oneIf(state == now), strings.ToLower(state.String()))
	}
	if index, err := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64); err == nil {
		tell(s.snapshot, float64(index))
	}
	members, votes := map[string]int{}, map[string]int{}
	configured := s.seats.configuredVoters()
	isVoter := contains(configured, s.nodeID)
	for _, m := range s.overview.members() {
		members[m.State]++
		if contains(configured, m.NodeID) {
			votes[m.State]++
		}
	}
	votes[stateDead] = len(configured) - votes[stateAlive] - votes[stateLeft] // gossip may have forgotten some
	for _, state := range []string{stateAlive, stateDead, stateLeft} {
		tell(s.members, float64(members[state]), state)
		if isVoter {
			tell(s.voters, float64(votes[state]), state)
		}
	}
	switch last := r.LastContact(); {
	case now == raft.Leader:
		tell(s.contact, 0)
	case isVoter && !last.IsZero():
		tell(s.contact, max(0, time.Since(last).Seconds()))
	}
}

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
