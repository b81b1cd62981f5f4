package controlplane

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cluster/health"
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
			elect := func() *leases {
				heard := &recovery{answered: map[string]struct{}{node: {}}}
				return &leases{term: &term{began: time.Now()}, recovery: heard, granted: map[grant]time.Time{}}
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
					if rapid.Bool().Draw(r, "the answer arrives") && sent.Add(contactFor).After(until) {
						until = sent.Add(contactFor)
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
		surroundingsOf(s).Cluster = votingCluster{members, []string{"me"}, term, false}
		renews := func() bool { return l.leases.grant(grant{nodeID: "n1"}, func() bool { return true }) }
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
		if l.leases.interrupt(impatient, i) == nil {
			t.Error("the instance counts as interrupted during its lease")
		}
		if err := l.leases.interrupt(t.Context(), i); err != nil || time.Since(granted) != contactFor+contactMargin {
			t.Errorf("%s after the grant: %v", time.Since(granted), err)
		}
		i.Status = pb.InstanceStatus_INSTANCE_STATUS_STARTING
		if l.leases.interrupt(t.Context(), i) == nil {
			t.Error("an instance that may start under the next lease counts as interrupted")
		}
		i.Status = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
		term.Store(2)
		if l.leases.interrupt(t.Context(), i) == nil {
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
			surroundingsOf(s).Cluster = votingCluster{members, c.voters, term, false}
			term.Store(1)
			time.Sleep(time.Duration(c.confirmed) * time.Second)
			if _, err := s.CheckTerm(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute - time.Since(started))
			term.Store(2)
			l := s.newLead(t.Context(), 2, time.Now())
			l.leases.dateEarlier(func() time.Time { return started.Add(time.Duration(c.configured) * time.Second) })
			if got := l.leases.endOn("n1").Sub(started) - contactFor - contactMargin; got != time.Duration(c.want)*time.Second {
				t.Errorf("%s: leases count from %s", name, got)
			}
		})
	}
}

func TestLostOrUnheardNodeGetsNoLease(t *testing.T) {
	r := servesShop(t)
	r.recovery.forget("n2")
	r.refuses("has not reported its instances", &pb.RenewContactRequest{NodeId: "n2"})
	r.refuses("is not registered", &pb.RenewContactRequest{NodeId: "n4"})
	lose(t, r.s, "n1")
	resp, err := r.s.RenewContact(t.Context(), &pb.RenewContactRequest{NodeId: "n1"})
	if resp.GetValidFor() != nil || resp.GetFence().GetNodeEpoch() != 1 {
		t.Errorf("a lost node gets %v, %v", resp, err)
	}
}

func TestOnlyALiveNodeWithoutContactIsEvacuatedAndOnlyAfterItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, c := leads(t)
		c.members[2].State = "dead"
		l.leases.grant(grant{nodeID: "n1"}, func() bool { return true })
		for _, expired := range []bool{false, true} {
			for _, m := range c.members[:3] {
				if cause := l.balancer.impairmentsOf(m); (cause != nil) != (expired && m.NodeID == "n1") {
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
		surroundingsOf(s).Cluster = votingCluster{c, []string{"me", "n1", "n2"}, new(atomic.Uint64), false}
		l.recovery.allCopied = make(chan struct{})
		self, sick := c.members[0], c.members[1]
		self.Aside, sick.Aside, sick.State = &health.Finding{}, &health.Finding{}, "dead"
		want := func(when string, evacuated bool) {
			t.Helper()
			if got := l.balancer.impairmentsOf(sick); slices.Equal(got, []*impairment{setAside}) != evacuated {
				t.Errorf("%s, it is evacuated for %v", when, got)
			}
		}
		want("after its answer", true)
		l.recovery.forget(sick.NodeID)
		want("without any records", false)
		close(l.recovery.allCopied)
		want("with the copies of the voters", true)
		if got := l.balancer.impairmentsOf(self); len(got) > 0 {
			t.Errorf("the leader evacuates itself for %v", got)
		}
	})
}
