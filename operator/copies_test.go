package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var keys = group{Name: "keys", Founding: raftlink.Founding{Generation: 1, Founder: "a"}}

// threeCopies returns the voters a, b and c with equal copies of the keys, which a leads.
func threeCopies() (members []cluster.Member, all states) {
	all = states{}
	for _, id := range []string{"a", "b", "c"} {
		members = append(members, cluster.Member{NodeID: id, Name: id, State: "alive", Voter: true})
		all[id] = &pb.RaftState{Copies: []*pb.DataCopy{{
			Group: "keys", Generation: 1, FounderId: "a", LeaderId: "a", LastIndex: 100, LastTerm: 2, CommittedIndex: 100,
			VoterIds: []string{"a", "b", "c"},
		}}}
	}
	return members, all
}

func TestOnlyGoodCurrentCopiesCount(t *testing.T) {
	of := func(t *tally, id string) *pb.DataCopy { return t.Now.copyOf(id, keys) }
	for _, test := range []struct {
		name          string
		change        func(*tally)
		lack, warning string
	}{
		{"all is well", func(*tally) {}, "", ""},
		{"entries are on their way", func(t *tally) { of(t, "a").LastIndex = 120 }, "", ""},
		{"dead", func(t *tally) { t.Holders[2].State = "dead" }, "c: it can't be reached", "node remove c"},
		{"frozen", func(t *tally) { t.Now["c"] = nil }, "c: it doesn't answer", "c doesn't answer"},
		{"behind", func(t *tally) { of(t, "c").LastIndex = 99 }, "c: it is catching up", ""},
		{"of an old founding", func(t *tally) { of(t, "c").Generation = 0 }, "c: it is catching up", ""},
		{"without a vote yet", func(t *tally) { of(t, "a").VoterIds = []string{"a", "b"} }, "c: it is catching up", ""},
		{
			"damaged", func(t *tally) { of(t, "c").Damage = []*pb.Damage{{Part: "database shop", State: "lost"}} },
			"c: it has damage in database shop", "database shop is damaged on c, and no other voter has a good copy",
		},
		{
			"a standby", func(t *tally) { t.Holders = t.Holders[:2]; t.Holders[1].Voter = false },
			"", "a is the only voter",
		},
	} {
		tl := tally{Groups: []group{keys}}
		tl.Holders, tl.Now = threeCopies()
		_, tl.Before = threeCopies()
		test.change(&tl)
		counted, lack := tl.count()[0], ""
		for _, l := range counted.GetLacking() {
			lack += l.GetNode() + ": " + l.GetReason()
		}
		if lack != test.lack || len(counted.GetGood())+len(counted.GetLacking()) != len(tl.Holders) {
			t.Errorf("%s: %v, want the lack %q", test.name, counted, test.lack)
		}
		if got := strings.Join(tl.warnings().Texts(), "\n"); !strings.Contains(got, test.warning) || test.warning == "" && got != "" {
			t.Errorf("%s: the warnings are %q, want %q", test.name, got, test.warning)
		}
	}
}

// The followers are ahead of a leader while it syncs its log.
func TestLeaderWithASlowDiskIsCurrentAndHoldsUpNoRemoval(t *testing.T) {
	tl := tally{Groups: []group{keys}}
	tl.Holders, tl.Now = threeCopies()
	tl.Now.copyOf("a", keys).LastIndex--
	tl.Before = tl.Now
	if lacking := tl.count()[0].GetLacking(); len(lacking) > 0 {
		t.Errorf("these copies don't count: %v", lacking)
	}
	if waiting := tl.needs("d"); waiting != "" {
		t.Errorf("the removal of a former voter waits for the %s", waiting)
	}
}

func TestSpareNodesAreThoseThatNoQuorumNeeds(t *testing.T) {
	vote := func(t *tally, ids ...string) { t.Now.copyOf("a", keys).VoterIds = ids }
	for _, test := range []struct {
		name   string
		change func(*tally)
		want   string
	}{
		{"all is well", func(*tally) {}, "a b c agent"},
		{"a voter is dead", func(t *tally) { t.Holders[2].State = "dead" }, "agent"},
		{"a voter is behind", func(t *tally) { t.Now.copyOf("c", keys).LastIndex = 99 }, "c agent"},
		{"a former voter still counts", func(t *tally) { vote(t, "a", "b", "c", "former") }, "agent"},
		{"a voter is being replaced", func(t *tally) { vote(t, "a", "b", "former") }, ""},
		{"a single voter", func(t *tally) { t.Holders = t.Holders[:2]; t.Holders[1].Voter = false; vote(t, "a") }, "b agent"},
	} {
		tl := tally{Groups: []group{keys}}
		tl.Holders, tl.Now = threeCopies()
		_, tl.Before = threeCopies()
		test.change(&tl)
		if got := strings.Join(tl.spare(append(tl.Holders, cluster.Member{NodeID: "agent", State: "alive"})), " "); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestGroupWithoutQuorumContinuesWithItsNewestCopy(t *testing.T) {
	of := func(s *survey, id string) *pb.DataCopy { return states(s.States).copyOf(id, keys) }
	die := func(s *survey, id string) { s.Members[id[0]-'a'].State = "dead"; delete(s.States, id) }
	wipe := func(s *survey, id string) { of(s, id).Abstains, of(s, id).LastIndex, of(s, id).LastTerm = true, 0, 0 }
	for _, test := range []struct {
		name   string
		change func(*survey)
		want   string // the founder and the loss; "" if the group has a quorum
	}{
		{"one is dead", func(s *survey) { die(s, "a") }, ""},
		{"one is wiped", func(s *survey) { wipe(s, "a") }, ""},
		{"two are dead", func(s *survey) { die(s, "a"); die(s, "c") }, "b: what a and c acknowledged and b didn't get"},
		{"one is dead, one wiped", func(s *survey) { die(s, "a"); wipe(s, "b") }, "c: what a and b acknowledged"},
		{
			"the survivor is behind",
			func(s *survey) { die(s, "a"); wipe(s, "b"); of(s, "c").LastIndex, of(s, "c").CommittedIndex = 90, 90 },
			"c: at least the last 10 log entries",
		},
		{
			"a later term beats a longer log",
			func(s *survey) {
				die(s, "a")
				of(s, "b").Abstains, of(s, "b").LastIndex, of(s, "c").LastTerm = true, 120, 3
			},
			"c: what",
		},
		{"all are wiped", func(s *survey) { wipe(s, "a"); wipe(s, "b"); wipe(s, "c") }, "b: everything"},
	} {
		s := survey{Self: "b"}
		s.Members, s.States = threeCopies()
		test.change(&s)
		got := ""
		if s.lostQuorum(keys) {
			g := s.refound("keys", 1)
			if got = fmt.Sprint(g.GetFounderName(), ": ", g.GetLoss()); g.GetGeneration() != 2 {
				t.Errorf("%s: generation %d", test.name, g.GetGeneration())
			}
		}
		if !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}
