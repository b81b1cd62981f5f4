package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	// censusEvery is how often the leader asks the voters for their copies.
	censusEvery = 5 * time.Second
	// censusSoon is the first delay while a copy lags behind. It grows to censusEvery.
	censusSoon = 200 * time.Millisecond
)

// groupSettings has the settings that record the foundings of the groups beside the metadata.
var groupSettings = map[string]string{raftcopy.Keys: raftfsm.SettingReplicas, raftcopy.Databases: raftfsm.SettingDatabases}

// census holds the latest reports about the copies, while this node leads.
type census struct {
	mu          sync.Mutex // guards the fields below
	now, before states
}

func (c *census) set(now, before states) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now, c.before = now, before
}

// Copies returns how many good, current copies each group has, and what an operator should do about
// it. It returns nothing unless this node leads and has asked the voters.
func (s *Service) Copies() (_ []*pb.DataCopies, all problem.List) {
	t, ok := s.lastTally()
	if !ok {
		return nil, nil
	}
	all.AddTexts(problem.Critical, problem.Quorum, s.quorumWarnings(t)...)
	return t.count(), slices.Concat(all, t.warnings(), s.sizeWarnings(t.Outlook))
}

// SpareNodes returns the live nodes that the cluster can lose, one at a time, and still have a
// quorum in each group. It returns none unless this node leads and has asked the voters.
func (s *Service) SpareNodes() (nodeIDs []string) {
	t, ok := s.lastTally()
	if !ok {
		return nil
	}
	return t.spare(s.cluster.Members())
}

// lastTally returns the latest reports, if this node leads and has any.
func (s *Service) lastTally() (_ tally, ok bool) {
	s.census.mu.Lock()
	now, before := s.census.now, s.census.before
	s.census.mu.Unlock()
	if now == nil || !s.cluster.Leadership().Self {
		return tally{}, false
	}
	return tally{Groups: s.groups(), Holders: s.holders(), Now: now, Before: before, Outlook: s.cluster.Outlook()}, true
}

// quorumWarnings names the groups that can't elect a leader, although the metadata has one.
func (s *Service) quorumWarnings(t tally) (all []string) {
	for _, g := range t.Groups[1:] {
		id, newest := t.Now.newest(g.Name)
		if newest.GetLeaderId() == id || !(survey{Members: s.cluster.Members(), States: t.Now}).lostQuorum(g) {
			continue
		}
		var names []string
		for _, m := range s.members(newest.GetVoterIds()) {
			names = append(names, m.Name)
		}
		all = append(all, fmt.Sprintf("the %s are unavailable, because too few of their voters (%s) are running with a copy: "+
			"start those that are down. Only if that is impossible, see `wasmatrix operator recover`", g.Name, strings.Join(names, ", ")))
	}
	return all
}

// keepCensus asks the voters for their copies while this node leads.
func (s *Service) keepCensus(ctx context.Context) {
	var (
		counted string // the groups and holders of the last round
		rest    time.Duration
		due     <-chan time.Time
	)
	for {
		changed := s.cluster.Changed()
		var edited <-chan struct{}
		if s.cluster.Leadership().Self {
			edited = s.fsm.Changed()
			t := tally{Groups: s.groups(), Holders: s.holders()}
			if now := fmt.Sprint(t.Groups, t.Holders); now != counted || due == nil {
				if now != counted {
					counted, rest = now, censusSoon
				}
				if rest = min(rest*5/4, censusEvery); s.takeCensus(ctx, t) {
					due, rest = time.After(censusEvery), censusSoon
				} else {
					due = time.After(rest)
				}
			}
		} else {
			counted, due = "", nil
			s.census.set(nil, nil)
		}
		select {
		case <-changed:
		case <-edited:
		case <-due:
			due = nil
		case <-ctx.Done():
			return
		}
	}
}

// takeCensus asks the holders, and reports whether all live ones have good, current copies, and
// no group is about to drop a former voter.
func (s *Service) takeCensus(ctx context.Context, t tally) (complete bool) {
	ask := func() bool {
		t.Now = s.askHolders(ctx, t.Holders)
		if t.Before == nil {
			t.Before = t.Now
		}
		return !slices.ContainsFunc(t.count(), func(c *pb.DataCopies) bool {
			return slices.ContainsFunc(c.GetLacking(), func(l *pb.LackingCopy) bool { return !l.GetAbsent() })
		})
	}
	if complete = ask(); !complete { // entries may be on their way
		select {
		case <-time.After(censusSoon):
			complete = ask()
		case <-ctx.Done():
		}
	}
	s.census.set(t.Now, t.Before)
	return complete && !slices.ContainsFunc(t.Groups, func(g group) bool { return t.votes(g) > len(t.voters()) })
}

// askHolders returns the states of the live nodes among some.
func (s *Service) askHolders(ctx context.Context, holders []cluster.Member) states {
	all, _ := s.askAll(ctx, holders)
	for _, m := range holders {
		if _, answered := all[m.NodeID]; !answered && m.State == "alive" {
			all[m.NodeID] = nil
		}
	}
	return all
}

// groups returns the groups that exist, according to this node's metadata.
func (s *Service) groups() []group {
	all := []group{{Name: raftcopy.Metadata, Founding: raftlink.Founding(s.cluster.Quorum())}}
	for _, name := range []string{raftcopy.Keys, raftcopy.Databases} {
		if generation, founder, ok := s.fsm.Founding(groupSettings[name]); ok {
			all = append(all, group{Name: name, Founding: raftlink.Founding{Generation: generation, Founder: founder}})
		}
	}
	return all
}

// holders returns the voters and the standby, sorted by name.
func (s *Service) holders() []cluster.Member {
	return s.members(slices.Concat(s.cluster.Voters(), s.cluster.Standbys()))
}

// members returns the nodes with these ids, sorted by name.
func (s *Service) members(ids []string) (all []cluster.Member) {
	voters := s.cluster.Voters()
	for _, id := range ids {
		m, seen := s.cluster.Member(id)
		if !seen { // since this process started
			n, _ := s.fsm.Node(id)
			m = cluster.Member{NodeID: id, Name: cmp.Or(n.GetName(), id), State: "dead"}
		}
		m.Voter = slices.Contains(voters, id)
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b cluster.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.NodeID, b.NodeID))
	})
	return all
}

var (
	goodCopies = prometheus.NewDesc("wasmatrix_data_copies",
		"Good, current copies of the metadata, the keys or the databases. Only the leader reports it.", []string{"group"}, nil)
	lackingCopy = prometheus.NewDesc("wasmatrix_data_copy_lacking",
		"1 if a voter or standby has no good, current copy of a group, otherwise 0. Only the leader reports it.",
		[]string{"group", "holder"}, nil)
)

// Describe implements [prometheus.Collector].
func (*Service) Describe(to chan<- *prometheus.Desc) { to <- goodCopies; to <- lackingCopy }

// Collect implements [prometheus.Collector].
func (s *Service) Collect(to chan<- prometheus.Metric) {
	all, _ := s.Copies()
	for _, copies := range all {
		to <- prometheus.MustNewConstMetric(goodCopies, prometheus.GaugeValue, float64(len(copies.GetGood())), copies.GetGroup())
		lacks := map[string]float64{} // a host with a new disk has the name of its former node
		for _, name := range copies.GetGood() {
			lacks[name] = 0
		}
		for _, l := range copies.GetLacking() {
			lacks[l.GetNode()] = 1
		}
		for name, value := range lacks {
			to <- prometheus.MustNewConstMetric(lackingCopy, prometheus.GaugeValue, value, copies.GetGroup(), name)
		}
	}
}
