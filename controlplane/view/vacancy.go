package view

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// ElectionMost is how long an election takes at most, unless something is wrong. Until then,
// callers wait for the new leader. Afterwards, a voter answers queries from its copy of the
// records. Commands wait for 10 s by default, so already the first one gets an answer.
const ElectionMost = 3 * time.Second

// TellAfter is when a missing leader becomes an event. By then, it is known which nodes are silent.
const TellAfter = ReportsEvery + time.Second

// Vacancy is the time without a leader, as this node sees it.
type Vacancy struct {
	nodes     *Directory
	cluster   Cluster
	fsm       *raftfsm.FSM
	local     LocalAgent
	events    *EventLog
	reporters *Reporters
	log       *slog.Logger

	mu    sync.Mutex // guards the fields below
	since time.Time
	over  chan struct{} // nil while there is a leader
}

// look records whether there is a leader. It returns for how long there was none, and a channel
// that is closed when there is one again.
func (v *Vacancy) look(led bool) (time.Duration, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case led && v.over != nil:
		close(v.over)
		v.over = nil
	case !led && v.over == nil:
		v.since, v.over = time.Now(), make(chan struct{})
	}
	if led {
		return 0, nil
	}
	return time.Since(v.since), v.over
}

// Leaderless returns for how long this node has known no leader, or 0. The channel is closed when
// there is one again.
func (v *Vacancy) Leaderless() (time.Duration, <-chan struct{}) { return v.look(v.Led()) }

// Led reports whether there is a leader. A voter that has lost contact with the leader asks gossip,
// which notices a death late, but the leader's agent then stops reporting at once.
func (v *Vacancy) Led() bool {
	leader := v.cluster.Leadership()
	if leader.Hinted && v.nodes.Votes() {
		return v.reporters.Reporting(leader.NodeID)
	}
	return leader.NodeID != ""
}

// Hears returns a function that reports whether this node is in contact with another one. A voter
// without a leader goes by the agents' reports, because gossip notices a death late.
func (v *Vacancy) Hears() func(cluster.Member) bool {
	_, over := v.Leaderless()
	byReports := over != nil && v.nodes.Votes()
	return func(m cluster.Member) bool {
		return m.NodeID == v.nodes.SelfID || v.reporters.Reporting(m.NodeID) || !byReports && Reachable(m)
	}
}

// Run records an event when the cluster has had no leader for too long, until ctx ends.
func (v *Vacancy) Run(ctx context.Context) {
	told := false
	for {
		changed := v.cluster.Changed()
		without, over := v.Leaderless()
		if told = told && over != nil; !told && without >= TellAfter {
			told = true
			v.leaderLost()
		}
		var due <-chan time.Time
		if over != nil && !told {
			due = time.After(TellAfter - without)
		}
		select {
		case <-changed:
		case <-due:
		case <-ctx.Done():
			return
		}
	}
}

// leaderLost records that the cluster has no leader. Of the nodes that are in contact, only one
// does that.
func (v *Vacancy) leaderLost() {
	holders := v.CopyHolders()
	if len(holders) > 0 && holders[0].NodeID != v.nodes.SelfID || v.cluster.ClusterID() == "" {
		return
	}
	reason, _ := v.WhyLeaderless()
	e := &pb.Event{
		Type: "leader.lost", NodeId: v.nodes.SelfID, Name: v.nodes.SelfName, Details: map[string]string{"reason": reason},
	}
	v.local.RecordEvent(e)
	v.events.Add([]*pb.Event{e}) // without a vote, this node gets no reports
}

// CopyHolders returns the voters that this node is in contact with, sorted by id. They have copies
// of all records.
func (v *Vacancy) CopyHolders() []cluster.Member {
	voters, hears := v.cluster.Voters(), v.Hears()
	holders := slices.DeleteFunc(slices.Clone(v.cluster.Members()), func(m cluster.Member) bool {
		return !slices.Contains(voters, m.NodeID) || !hears(m)
	})
	slices.SortFunc(holders, func(a, b cluster.Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return holders
}

// WhyLeaderless says why there is no leader, and what an operator can do about it.
func (v *Vacancy) WhyLeaderless() (reason, advice string) {
	voters, hears := v.AllVoters(), v.Hears()
	var silent []string
	for _, m := range voters {
		if !hears(m) {
			silent = append(silent, m.Name)
		}
	}
	return ExplainVacancy(len(voters), silent, v.nodes.SelfName)
}

// AllVoters returns the voters sorted by name, including those that can't be reached.
func (v *Vacancy) AllVoters() (voters []cluster.Member) {
	ids := v.cluster.Voters()
	for id, m := range v.Everyone() {
		if m.Voter || slices.Contains(ids, id) { // without a vote, this node has only the ids of live voters
			voters = append(voters, m)
		}
	}
	slices.SortFunc(voters, func(a, b cluster.Member) int { return cmp.Compare(a.Name, b.Name) })
	return voters
}

// Everyone returns the nodes that gossip or the metadata know, by id.
func (v *Vacancy) Everyone() map[string]cluster.Member {
	all := map[string]cluster.Member{}
	for _, n := range v.registered() {
		all[n.GetNodeId()] = Unseen(n)
	}
	for _, m := range v.cluster.Members() {
		all[m.NodeID] = m
	}
	return all
}

// registered returns the nodes in the metadata, which is outdated on nodes without a vote. After a
// power cut, a voter doesn't know its own log until there is a leader, so it reads its disk.
func (v *Vacancy) registered() []*pb.Node {
	nodes := v.fsm.Nodes()
	unknown := func(id string) bool { _, known := v.fsm.Node(id); return !known }
	switch _, over := v.Leaderless(); {
	case over != nil && !v.nodes.Votes():
		return nil
	case over == nil || !slices.ContainsFunc(v.cluster.Voters(), unknown):
		return nodes
	}
	all, err := v.cluster.LastKnown()
	if err != nil {
		v.log.Warn("could not read the names of nodes from the raft log; some may be missing or outdated", "err", err)
		return nodes
	}
	return all
}

// fewerVoters names the ways to a cluster that does without missing voters.
const fewerVoters = "To run with fewer hosts from now on, remove hosts with `wasmatrix node remove`, or set --min-voters 1"

// ExplainVacancy explains why there is no leader, as seen by a node that can't reach some of the
// voters.
func ExplainVacancy(voters int, silent []string, node string) (reason, advice string) {
	missing := voters/2 + 1 - (voters - len(silent))
	if missing <= 0 {
		return "the voters have not agreed on one",
			"if that lasts, run `wasmatrix operator raft ls` on each voter to see which others it can reach"
	}
	start := strings.Join(silent, " and ")
	if missing < len(silent) {
		start = fmt.Sprintf("%d of them", missing)
	}
	return fmt.Sprintf("%d of %d voters can't be reached (%s)", len(silent), voters, strings.Join(silent, ", ")),
		fmt.Sprintf("start %s again, without deleting any data. Only if that is impossible, create a new quorum: "+
			"`wasmatrix operator recover` on %s previews it. "+fewerVoters, start, node)
}

// Unheard returns the nodes that can't be reached, and have neither left nor been declared lost.
func (v *Vacancy) Unheard() map[string]*pb.SilentNode {
	silent, hears := map[string]*pb.SilentNode{}, v.Hears()
	for id, m := range v.Everyone() {
		if n, _ := v.fsm.Node(id); m.State != "left" && !Gone(n) && !hears(m) {
			silent[id] = v.Silence(m)
		}
	}
	return silent
}

// Silence describes a node that can't be reached, with the time since it was last heard.
func (v *Vacancy) Silence(m cluster.Member) *pb.SilentNode {
	n := &pb.SilentNode{Name: m.Name}
	if silentFor, ever := v.reporters.Silence(m.NodeID); ever {
		n.SilentFor = durationpb.New(silentFor)
	}
	return n
}
