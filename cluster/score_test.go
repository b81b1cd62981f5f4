package cluster

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Only the probes are slow, so the leader would keep its office if the others didn't refuse it.
func TestSlowLeaderIsSetAsideAndReplaced(t *testing.T) {
	t.Parallel()
	var slow atomic.Pointer[testNode]
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if n := slow.Load(); n != nil && n.cfg.rpcAddr() == addr {
			retry.Pause(ctx, health.Patience)
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	run := func(c *Cluster, ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return c.Run(ctx) })
		g.Go(func() error {
			return c.KeepScores(ctx, Host{Dial: dial, Usage: func() Usage { return Usage{} }, LacksCopy: func() bool { return false }})
		})
		return g.Wait()
	}
	nodes := []*testNode{startWith(t, config(t, "a"), run)}
	for _, name := range []string{"b", "c"} {
		nodes = append(nodes, startWith(t, config(t, name, gossipAddr(nodes[0].cfg)), run))
	}
	waitSettled(t, nodes)
	sick := leaderOf(t, nodes)
	slow.Store(sick)
	id := sick.cfg.NodeID
	waitFor(t, "another leader", func() string {
		without(nodes, sick)[0].Links().Suspect(id) // the third voter follows its finding
		for _, n := range nodes {
			m, _ := n.Member(id)
			if leader := n.Leadership().NodeID; m.Aside == nil || leader == "" || leader == id {
				return fmt.Sprintf("%s sees %+v, and follows %q", n.cfg.NodeName, m, leader)
			}
			if n.Barred(id) != (n != sick) || m.Sick() != (n != sick) || n.IsAside() != (n == sick) || len(n.SlowLinks()) > 0 {
				return fmt.Sprintf("%s sees %+v, and the slow links %v", n.cfg.NodeName, m, n.SlowLinks())
			}
		}
		return ""
	})
}

func TestSuspectTravelsThroughGossip(t *testing.T) {
	self, other, third := uuid.NewString(), uuid.NewString(), uuid.NewString()
	k := &scoreKeeper{cfg: Config{NodeID: self}, metrics: newMetrics(), links: linkwatch.New(self, nil)}
	late := []health.Probe{{Connect: health.Patience, Total: health.Patience}}
	for range 8 {
		k.scores = k.scores.After(map[string]health.Peer{other: {Voter: true, Probes: late}, third: {Voter: true}})
	}
	for findings, suspect := range []string{third, self} {
		told := &pb.GossipMeta{Health: &pb.NodeHealth{Suspect: encodeID(suspect)}}
		k.scoreLinks(map[string]*member{other: {meta: told}, third: {}}, []string{self, other, third})
		k.announce(load{}, false)
		if ours := k.told.Load(); decodeID(ours.GetSuspect()) != other || len(ours.GetFindings()) != findings {
			t.Errorf("the other end suspects this node: %t; this node announces %v", suspect == self, ours)
		}
	}
}

func TestVerdictOutlastsNewsOfItsNode(t *testing.T) {
	r, id := silentRoster(), idOf("a")
	hear(t, r, stateAlive, &pb.GossipMeta{Name: "a"})
	verdicts := map[string]health.Verdict{id: {Witnesses: []string{"others"}}}
	k := &seatKeeper{roster: r, fsm: raftfsm.New()}
	if news := r.setAside(verdicts); len(news) != 1 || k.barred(id) {
		t.Errorf("the news are %v, and gossip alone bars the node: %t", news, k.barred(id))
	}
	hear(t, r, stateDead, &pb.GossipMeta{Name: "a"})
	if r.get(id).Aside == nil || len(r.setAside(verdicts)) > 0 {
		t.Error("the verdict was forgotten")
	}
	if news := r.setAside(nil); len(news) != 1 || news[0].Sick() {
		t.Errorf("the news are %v", news)
	}
}

func TestOnlyANodeThatIsSurelyTooOldIsBarredForItsVersion(t *testing.T) {
	old, released := []string{"proofs"}, []string{"proofs", "scale"}
	for name, c := range map[string]struct {
		own, other []string // as registered; nil for not at all
		format     uint32   // in the other node's gossip
		barred     bool
	}{
		"an upgrade has missed it":         {feature.Names(), old, 0, true},
		"it is upgraded, and not yet back": {feature.Names(), old, feature.DataFormat, false},
		"it runs the previous release":     {feature.Names(), released, 0, false},
		"it is new":                        {feature.Names(), nil, 0, false},
		"the metadata is outdated":         {released, old, 0, false},
	} {
		k := &seatKeeper{cfg: Config{NodeID: idOf("self")}, roster: silentRoster(), fsm: raftfsm.New()}
		hear(t, k.roster, stateAlive, &pb.GossipMeta{Name: "a", DataFormat: c.format})
		for node, names := range map[string][]string{"self": c.own, "a": c.other} {
			put := &pb.PutNode{Node: &pb.Node{NodeId: idOf(node), Name: node, Capabilities: names}}
			raw, err := proto.Marshal(&pb.Command{Op: &pb.Command_PutNode{PutNode: put}})
			if err == nil && names != nil {
				err, _ = k.fsm.Apply(&raft.Log{Data: raw}).(error)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := k.barred(idOf("a")); got != c.barred {
			t.Errorf("%s: barred is %t", name, got)
		}
	}
}

func TestNodeIsBusyOnlyIfItsOwnWorkDelaysIt(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		used      Usage // in one second
		lag       time.Duration
		slowLinks bool
		want      load
	}{
		"overloaded":    {Usage{CPU: 900 * ms}, 100 * ms, true, load{busyCPU: true}},
		"working":       {Usage{CPU: 900 * ms, NetworkBytes: 9 << 20, DiskBytes: 5}, ms, false, load{diskBytes: 5}},
		"starved":       {Usage{CPU: 50 * ms}, 900 * ms, true, load{}},
		"a full link":   {Usage{NetworkBytes: 9 << 20}, ms, true, load{busyNetwork: true}},
		"a narrow link": {Usage{NetworkBytes: 9 << 10}, ms, true, load{}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m loadMeter
			m.after(Usage{}, 0, false)
			time.Sleep(time.Second)
			if got := m.after(c.used, c.lag, c.slowLinks); got != c.want {
				t.Errorf("%s: got %+v", name, got)
			}
			time.Sleep(busyCPUFor)
			if got := m.after(Usage{CPU: c.used.CPU}, c.lag, c.slowLinks); got != (load{}) {
				t.Errorf("%s: later, got %+v", name, got)
			}
		})
	}
}

func TestVoterThatIsSetAsideGivesItsVoteOnlyToASpareNode(t *testing.T) {
	for _, c := range []struct {
		nodes, voters string // a is set aside
		want          bool
	}{
		{"abc", "abc", false}, {"abcd", "abc", true}, {"abcd", "abcd", true}, {"abcde", "abcde", false}, {"abcdef", "abcde", true},
		{"abc", "bc", true},
	} {
		members := map[string]*member{}
		for id := range strings.SplitSeq(c.nodes, "") {
			members[id] = &member{Member: Member{NodeID: id, State: stateAlive}}
		}
		members["a"].Aside = &health.Finding{}
		voters := strings.Split(c.voters, "")
		if givesUpVote(members["a"], members, voters) != c.want || givesUpVote(members["b"], members, voters) {
			t.Errorf("%+v: wrong", c)
		}
	}
}
