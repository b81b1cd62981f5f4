package instances

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// TestNothingRunsTwiceWhateverHappensToTheLeader simulates a node that renews its lease and runs an
// instance while it believes that the lease is valid. Leaders come and go, and start the instance
// elsewhere as soon as they may. Every step can take any time.
func TestNothingRunsTwiceWhateverHappensToTheLeader(t *testing.T) {
	const node = "n1"
	rapid.Check(t, func(r *rapid.T) {
		synctest.Test(t, func(*testing.T) {
			pass := func(what string) {
				time.Sleep(time.Duration(rapid.IntRange(0, 6000).Draw(r, what)) * time.Millisecond)
			}
			elect := func() *Leases {
				term := &leadership.Term{Began: time.Now()}
				heard := leadership.NewRecovery(&view.View{Directory: &view.Directory{}}, term, 0)
				heard.NoteAnswer(node, nil)
				return &Leases{term: term, recovery: heard, granted: map[grant]time.Time{}}
			}
			leader, lost := elect(), false
			var until time.Time // until when the node believes that its lease is valid
			happens := func(what string) {
				switch rapid.SampledFrom([]string{"nothing", "another leader", "the node is declared lost"}).Draw(r, what) {
				case "another leader":
					leader = elect()
				case "the node is declared lost":
					lost = true
				}
				ended := leader.endsBy(func(grant) bool { return lost })
				if now := time.Now(); lost && !now.Before(ended) && now.Before(until.Add(contactMargin)) {
					r.Fatalf("it is started elsewhere %s before it has certainly ended here", until.Add(contactMargin).Sub(now))
				}
			}
			for range rapid.IntRange(1, 12).Draw(r, "asks") {
				sent := time.Now()
				pass("duration of the request")
				asked := leader
				if asked.grant(grant{nodeID: node}, func() bool { return !lost }) &&
					asked == leader { // this check proves that it is still the leader
					happens("while the answer is on its way")
					pass("duration of the answer")
					if rapid.Bool().Draw(r, "the answer arrives") && sent.Add(LeaseLength).After(until) {
						until = sent.Add(LeaseLength)
					}
				}
				happens("before the next request")
				pass("until the next request")
				happens("after a while")
			}
		})
	})
}

// The agent of n1 can't be called, like one whose guest is stuck in a write.
func TestUnconfirmedInterruptionWaitsForTheLeaseAndPreventsItsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, members := leads(t)
		term := new(atomic.Uint64)
		term.Store(1)
		rig.SurroundingsOf(s.View).Cluster = rig.VotingCluster{Cluster: members, VoterIDs: []string{"me"}, Current: term}
		renews := func() bool { return l.Leases.grant(grant{nodeID: "n1"}, func() bool { return true }) }
		time.Sleep(time.Minute)
		renews()
		granted := time.Now()
		time.AfterFunc(time.Second, func() {
			if renews() {
				t.Error("the lease was renewed")
			}
		})
		i := &pb.Instance{NodeId: "n1", Status: pb.InstanceStatus_INSTANCE_STATUS_RUNNING}
		impatient, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if l.Leases.interrupt(impatient, i) == nil {
			t.Error("the instance counts as interrupted during its lease")
		}
		if err := l.Leases.interrupt(t.Context(), i); err != nil || time.Since(granted) != LeaseLength+contactMargin {
			t.Errorf("%s after the grant: %v", time.Since(granted), err)
		}
		i.Status = pb.InstanceStatus_INSTANCE_STATUS_STARTING
		if l.Leases.interrupt(t.Context(), i) == nil {
			t.Error("an instance that may start under the next lease counts as interrupted")
		}
		i.Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
		term.Store(2)
		if l.Leases.interrupt(t.Context(), i) == nil {
			t.Error("a deposed leader relies on the end of its own lease")
		}
		if !renews() {
			t.Error("the node gets no lease afterwards")
		}
	})
}

func TestEarlierLeasesCountFromTheLastMomentAtWhichOneMayHaveBegun(t *testing.T) {
	// The times are seconds since the start of the process. The election is at second 60.
	for name, c := range map[string]struct {
		voters                      []string
		confirmed, configured, want int
	}{
		"the last confirmation":  {[]string{"me"}, 58, 0, 58},
		"a change of the voters": {[]string{"me"}, 58, 59, 59},
		"no majority answers":    {[]string{"me", "n1", "n2"}, 58, 0, 60},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _, members := leads(t)
			started, term := time.Now(), new(atomic.Uint64)
			rig.SurroundingsOf(s.View).Cluster = rig.VotingCluster{Cluster: members, VoterIDs: c.voters, Current: term}
			term.Store(1)
			time.Sleep(time.Duration(c.confirmed) * time.Second)
			s.Checks.Answer(s.Cluster)
			time.Sleep(time.Minute - time.Since(started))
			term.Store(2)
			l := withParts(s, s.NewLead(t.Context(), 2, time.Now()))
			l.Leases.DateEarlier(func() time.Time { return started.Add(time.Duration(c.configured) * time.Second) })
			if got := l.Leases.endOn("n1").Sub(started) - LeaseLength - contactMargin; got != time.Duration(c.want)*time.Second {
				t.Errorf("%s: leases count from %s", name, got)
			}
		})
	}
}

func TestOnlyALiveNodeWithoutContactIsEvacuatedAndOnlyAfterItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, c := leads(t)
		c.Nodes[2].State = "dead"
		l.Leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		for _, expired := range []bool{false, true} {
			for _, m := range c.Nodes[:3] {
				if cause := l.Balancer.impairmentsOf(m); (cause != nil) != (expired && m.NodeID == "n1") {
					t.Errorf("expired is %t, and %s is evacuated for %v", expired, m.NodeID, cause)
				}
			}
			time.Sleep(time.Minute)
		}
	})
}

// Gossip may find a node with a flapping link dead at any moment.
func TestNodeThatIsSetAsideIsEvacuatedOnceItsRecordsAreKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		rig.SurroundingsOf(s.View).Cluster = rig.VotingCluster{
			Cluster: c, VoterIDs: []string{"me", "n1", "n2"}, Current: new(atomic.Uint64),
		}
		self, sick := c.Nodes[0], c.Nodes[1]
		self.Aside, sick.Aside, sick.State = &health.Finding{}, &health.Finding{}, "dead"
		want := func(when string, evacuated bool) {
			t.Helper()
			if got := l.Balancer.impairmentsOf(sick); slices.Equal(got, []*impairment{setAside}) != evacuated {
				t.Errorf("%s, it is evacuated for %v", when, got)
			}
		}
		want("after its answer", true)
		l.Recovery.Forget(sick.NodeID)
		want("without any records", false)
		voters := rig.SurroundingsOf(s.View).Cluster
		rig.SurroundingsOf(s.View).Cluster = c // without other voters, the leader has all copies at once
		l.Recovery.CollectLateCopies()
		rig.SurroundingsOf(s.View).Cluster = voters
		want("with the copies of the voters", true)
		if got := l.Balancer.impairmentsOf(self); len(got) > 0 {
			t.Errorf("the leader evacuates itself for %v", got)
		}
	})
}
