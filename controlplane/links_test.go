package controlplane

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestBadLinksAndClocksAreNamed(t *testing.T) {
	members := []*pb.Member{
		{NodeId: "1", Name: "a"}, {NodeId: "2", Name: "b"}, {NodeId: "3", Name: "c"}, {NodeId: "4", State: "dead"},
	}
	got := linksAndClocks(members, linkwatch.Findings{
		Unreached: map[string][]string{"1": {"3", "4"}, "2": {"3"}}, Clocks: map[string]time.Duration{"2": -time.Minute},
	}).Texts()
	if len(got) != 2 || !strings.Contains(got[0], "lost between c and a, b,") || !strings.Contains(got[1], "of b is 1m0s behind") {
		t.Errorf("%q", got)
	}
}

func TestBrokenLinkIsNotTakenForBlockedUDP(t *testing.T) {
	members := []*pb.Member{
		{NodeId: "1", Name: "a"}, {NodeId: "2", Name: "b", Vitals: &pb.NodeVitals{UdpSilentIds: []string{"1"}}}, {NodeId: "3"},
	}
	found := linkwatch.Findings{Broken: map[string][]string{"1": {"2"}}}
	broken := func(a, b string) bool { return slices.Contains(found.Broken[a], b) }
	got := append(linksAndClocks(members, found), warnings(members, broken)...).Texts()
	if len(got) != 1 || !strings.Contains(got[0], "between a and b is broken") {
		t.Errorf("%q", got)
	}
}

// After two of three nodes were killed, the third one advised checking the firewalls.
func TestNodeThatHasJustFallenSilentHasNoBrokenLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := leads(t)
		s.cfg.Links = func([]string) linkwatch.Findings {
			return linkwatch.Findings{Broken: map[string][]string{"me": {"n1"}}}
		}
		s.Reporters.Begin("n1")
		s.Reporters.End("n1")
		for _, want := range []bool{false, true} {
			if got := strings.Join(s.warnings(s.members()).Texts(), "; "); strings.Contains(got, "is broken") != want {
				t.Errorf("a broken link must be named: %t; the warnings are %q", want, got)
			}
			time.Sleep(deathNoticedWithin)
		}
	})
}

func TestBrokenLinkOfASlowHostIsNoFurtherProblem(t *testing.T) {
	s, _, c := leads(t)
	s.cfg.Links = func([]string) linkwatch.Findings {
		return linkwatch.Findings{Broken: map[string][]string{"me": {"n1"}, "n1": {"n2"}}}
	}
	for symptom, want := range map[health.Symptom]bool{health.SlowLink: false, health.SlowDisk: true} {
		c.Nodes[1].Aside = &health.Finding{Symptom: symptom}
		if got := strings.Join(s.warnings(s.members()).Texts(), "; "); strings.Contains(got, "is broken") != want {
			t.Errorf("with %v, the warnings are %q", symptom, got)
		}
	}
}

func TestSlowLinkIsNamedUnlessItsCauseIsKnown(t *testing.T) {
	members := []*pb.Member{{NodeId: "1", Name: "a"}, {NodeId: "2", Name: "b"}}
	found := linkwatch.Findings{Slow: map[string][]string{"1": {"2"}, "2": {"1"}}}
	for _, want := range []string{"between a and b is much slower", "large packets are lost"} {
		if got := linksAndClocks(members, found).Texts(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
		found.Unreached = map[string][]string{"2": {"1"}}
	}
}

func TestSickHostHasOneProblem(t *testing.T) {
	slow := &health.Finding{Symptom: health.SlowDisk, Took: 4 * time.Second, Usual: 3 * time.Millisecond}
	got := sickHosts([]cluster.Member{
		{Name: "a", State: "alive"}, {Name: "b", State: "alive", Aside: slow}, {Name: "c", State: "alive", Aside: slow, BadDisk: true},
		{Name: "d", State: "dead", Aside: &health.Finding{Symptom: health.SlowLink}},
		{Name: "e", State: "alive", Aside: &health.Finding{Symptom: health.SlowAnswers}, BadDisk: true},
	}).Texts()
	for n, want := range []string{
		"node b is set aside, and other nodes do its work until it is well again: its disk needed 4s or more",
		"writes to the disk of node c hang", "node d is set aside", "node e is set aside",
	} {
		if len(got) != 4 || !strings.HasPrefix(got[n], want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
