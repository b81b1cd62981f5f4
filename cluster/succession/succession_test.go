package succession

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const ms = time.Millisecond

// Node a leads.
func TestHeirsAreBetterThanTheLeader(t *testing.T) {
	for name, c := range map[string]struct {
		a, b, c Voter
		least   time.Duration
		want    string
		says    string
	}{
		"all are well":                {},
		"a full disk":                 {a: Voter{Flaw: Cramped}, b: Voter{Flaw: Cramped}, want: "c", says: "nearly full"},
		"a full disk or a sick host":  {a: Voter{Flaw: Unfit}, b: Voter{Flaw: Cramped}, want: "cb", says: "sick"},
		"a sick host beats no leader": {a: Voter{Flaw: Gone}, b: Voter{Flaw: Unfit}, c: Voter{Flaw: Gone}, want: "b"},
		"a vote that is about to go":  {a: Voter{Flaw: Replaced}, b: Voter{Flaw: Replaced}, want: "c", says: "vote"},
		"links break a tie":           {a: Voter{Flaw: Damaged}, b: Voter{FaultyLinks: 1}, want: "cb", says: "damaged"},
		"the distance breaks a tie":   {a: Voter{Flaw: Gone}, b: Voter{Distance: 30 * ms, LastIndex: 9}, want: "cb"},
		"the log breaks a tie":        {a: Voter{Flaw: Gone}, c: Voter{Distance: ms, LastIndex: 9}, want: "cb"},
		"fewer faulty links":          {a: Voter{FaultyLinks: 1}, b: Voter{FaultyLinks: 1}, want: "c", says: "links"},
		"good links and a flaw":       {a: Voter{FaultyLinks: 1, Flaw: Cramped}, b: Voter{Flaw: Cramped}, c: Voter{Flaw: Unfit}},
		"far":                         {least: 50 * ms, b: Voter{Distance: 15 * ms}, c: Voter{Distance: ms}, want: "cb", says: "1ms"},
		"busy":                        {least: ms, a: Voter{Distance: time.Second}, b: Voter{Distance: ms}},
		"all are far":                 {least: 50 * ms, b: Voter{Distance: 45 * ms}, c: Voter{Distance: 30 * ms}},
		"little to gain":              {least: 11 * ms, b: Voter{Distance: ms}},
		"the others' aren't known":    {least: 50 * ms},
		"the nearest is unfit":        {least: 50 * ms, b: Voter{Distance: ms, Flaw: Unfit}, c: Voter{Distance: 3 * ms}, want: "c"},
		"the nearest has a bad link":  {least: 50 * ms, b: Voter{Distance: ms, FaultyLinks: 1}},
	} {
		view := View{Leader: "a", Voters: map[string]Voter{"a": c.a, "b": c.b, "c": c.c}, LeastDistance: c.least}
		heirs, why := view.Heirs()
		if strings.Join(heirs, "") != c.want || (why == Stays) != (c.want == "") {
			t.Errorf("%s: the heirs are %q for reason %d, want %q", name, heirs, why, c.want)
		} else if c.says != "" && !strings.Contains(view.Explain(heirs[0]), c.says) {
			t.Errorf("%s: the leader says that %s", name, view.Explain(heirs[0]))
		}
	}
}

func TestMarkKeepsTheWorstFlaw(t *testing.T) {
	view := View{Voters: map[string]Voter{"a": {Flaw: Unfit}}}
	view.Mark("a", Cramped)
	if got := view.Voters["a"].Flaw; got != Unfit {
		t.Errorf("the voter says that %s", got)
	}
}

// While the voters agree on the evidence, no node leads twice, whichever heir takes over.
func TestLeadershipComesToRest(t *testing.T) {
	voter := rapid.Custom(func(t *rapid.T) Voter {
		return Voter{
			Flaw:        rapid.SampledFrom([]Flaw{None, None, None, Cramped, Unfit, Silent, Replaced, Damaged, Gone}).Draw(t, "flaw"),
			FaultyLinks: rapid.IntRange(0, 2).Draw(t, "links"),
			Distance:    time.Duration(rapid.IntRange(0, 300).Draw(t, "distance")) * ms,
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		view := View{Leader: "a", Voters: map[string]Voter{}}
		for _, id := range strings.Fields("a b c d e") {
			view.Voters[id] = voter.Draw(t, id)
		}
		for led := []string{}; !slices.Contains(led, view.Leader); {
			led, view.LeastDistance = append(led, view.Leader), view.Voters[view.Leader].Distance
			heirs, _ := view.Heirs()
			if len(heirs) == 0 {
				return
			}
			view.Leader = rapid.SampledFrom(heirs).Draw(t, "heir")
		}
		t.Fatalf("%s leads again", view.Leader)
	})
}

// The node is elected again after each transfer, and each reason lasts for so many looks.
func TestTransfersArePaced(t *testing.T) {
	type phase struct {
		why   Reason
		looks int
	}
	for name, c := range map[string]struct {
		phases []phase
		want   []int // the looks with a transfer
	}{
		"a flaw":                      {[]phase{{Flawed, 3}}, []int{1, 2, 3}},
		"a flaw after a link":         {[]phase{{SlowLink, 1}, {Flawed, 1}}, []int{1, 2}},
		"a link after a flaw":         {[]phase{{Flawed, 1}, {SlowLink, 1}}, []int{1, 2}},
		"a link that has just broken": {[]phase{{FaultyLink, 2}, {Stays, 1}, {FaultyLink, 2}}, nil},
		"an hour of broken links":     {[]phase{{FaultyLink, 3600}}, []int{3, 6, 12, 24, 48, 96, 192, 384, 768, 1536, 3072}},
		"a link soon after a link":    {[]phase{{SlowLink, 10}, {Stays, 590}, {SlowLink, 30}}, []int{1, 4, 10, 601, 625}},
		"a link long after a link":    {[]phase{{SlowLink, 10}, {Stays, 3990}, {SlowLink, 4}}, []int{1, 4, 10, 4001, 4004}},
		"far":                         {[]phase{{Far, 3700}}, []int{15, 3615}},
		"far, just after an election": {[]phase{{Far, 14}, {Stays, 1}, {Far, 14}}, nil},
		"a link after the distance":   {[]phase{{Far, 20}, {SlowLink, 1}}, []int{15, 21}},
	} {
		var (
			pace  Pace
			got   []int
			look  int
			began = time.Now()
		)
		for _, p := range c.phases {
			for range p.looks {
				look++
				if now := began.Add(time.Duration(look) * LookEvery); pace.Look(p.why, now) {
					pace.Tried(p.why, now)
					got = append(got, look)
				}
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: transfers at %v, want %v", name, got, c.want)
		}
	}
}
