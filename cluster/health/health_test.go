package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const s = time.Second

func onDisk(id string, work func(now time.Duration) DiskWork) func(*world) {
	return func(w *world) {
		usual := w.disk
		w.disk = func(now time.Duration, of string) DiskWork {
			if of == id {
				return work(now)
			}
			return usual(now, of)
		}
	}
}

func onLinks(id string, fault func(w *world, now time.Duration) (Probe, bool)) func(*world) {
	return func(w *world) { w.faultOf(id, func(now time.Duration) (Probe, bool) { return fault(w, now) }) }
}

func delayed(id string, by time.Duration) func(*world) {
	return onLinks(id, func(*world, time.Duration) (Probe, bool) { return roundTrip(by) })
}

func slowToAnswer(id string) func(*world) {
	return onLinks(id, func(*world, time.Duration) (Probe, bool) { return Probe{ms, 600 * ms}, true })
}

func silentWhen(id string, silent func(now time.Duration) bool) func(*world) {
	return onLinks(id, func(_ *world, now time.Duration) (Probe, bool) {
		if silent(now) {
			return Probe{Patience, Patience}, !silent(now + s) // a lost handshake is repeated after a second
		}
		return roundTrip(ms)
	})
}

// pauses stops a node for some of every ten seconds. Its kernel accepts connections meanwhile.
func pauses(id string, length time.Duration, times int) func(*world) {
	return onLinks(id, func(_ *world, now time.Duration) (Probe, bool) {
		left := length - now%(10*s)
		if left <= 0 || now >= time.Duration(times)*10*s {
			return roundTrip(ms)
		}
		return Probe{ms, min(left, Patience)}, left < Patience
	})
}

func flagged(id string, p Peer) func(*world) {
	return func(w *world) {
		w.peer = func(_ time.Duration, of string) Peer {
			if of == id {
				return p
			}
			return Peer{}
		}
	}
}

func syncs(id string, took time.Duration, bytes uint64) func(*world) {
	return onDisk(id, func(time.Duration) DiskWork { return DiskWork{Took: took, Bytes: bytes} })
}

func slowGround(w *world) {
	w.probe = func(time.Duration, string, string) (Probe, bool) { return roundTrip(80 * ms) }
	w.disk = func(time.Duration, string) DiskWork { return DiskWork{Took: 300 * ms} }
}

type changes []func(*world)

func (all changes) world(seed uint64) *world {
	w := newWorld(seed, "a", "b", "c")
	for _, change := range all {
		change(w)
	}
	return w
}

func TestSickHostIsSetAsideInTime(t *testing.T) {
	for name, c := range map[string]struct {
		changes
		within time.Duration
		says   string
	}{
		"a delay":                {changes{delayed("c", 150*ms)}, 4 * s, "needed 300ms or more, and those to other nodes 2ms"},
		"a long delay":           {changes{delayed("c", 3*s)}, 4 * s, "connections to it needed 1s or more"},
		"a delay on slow ground": {changes{slowGround, delayed("c", 400*ms)}, 6 * s, "connections to it needed 800ms"},
		"a delay of a busy host": {changes{delayed("c", 150*ms), flagged("c", Peer{BusyCPU: true})}, 4 * s, "connections"},
		"a delay of a far host":  {changes{delayed("c", 400*ms), flagged("c", Peer{Nearest: 400 * ms})}, 4 * s, "connections"},
		"a starved host":         {changes{slowToAnswer("c")}, 4 * s, "it needed 600ms or more to answer"},
		"loss": {
			changes{onLinks("c", func(w *world, _ time.Duration) (Probe, bool) { return w.lossy(0.2, ms) })}, 12 * s, "network",
		},
		"a flapping link": {
			changes{silentWhen("c", func(now time.Duration) bool { return now%(5*s) < 4*s })}, 7 * s, "connections",
		},
		"long pauses":            {changes{pauses("c", 4500*ms, 6)}, 15 * s, "to answer"},
		"silence of a live node": {changes{silentWhen("c", func(time.Duration) bool { return true })}, 11 * s, "connections"},
		"slow syncs":             {changes{syncs("c", 4*s, 0)}, 4 * s, "its disk needed 4s or more to read or write"},
		"syncs on slow ground":   {changes{slowGround, syncs("c", 2*s, 0)}, 4 * s, "and the disks of other nodes 300ms"},
		"a busy disk that hangs": {changes{syncs("c", 6*s, 1<<30)}, 4 * s, "its disk needed 6s"},
		"slow syncs after a large file": {changes{onDisk("c", func(now time.Duration) DiskWork {
			return DiskWork{Took: s, Bytes: uint64(oneIf(now == 0)) << 30}
		})}, 10 * s, "its disk needed 1s"},
		"a disk that often stalls": {changes{onDisk("c", func(now time.Duration) DiskWork {
			return DiskWork{Took: max(now%(6*s)-3*s, ms)}
		})}, 20 * s, "its disk needed"},
		"errors": {changes{onDisk("c", func(now time.Duration) DiskWork { return DiskWork{Failed: now%s == 0} })}, 4 * s, "failed"},
	} {
		w := c.world(1)
		ids, first := w.run(time.Minute)
		if !slices.Equal(ids, []string{"c"}) || first > c.within || !strings.Contains(w.aside["c"].String(), c.says) {
			t.Errorf("%s: %v are set aside after %s: %v", name, ids, first, w.aside)
		}
	}
}

//test:later
func TestHealthyHostsStay(t *testing.T) {
	everywhere := func(share float64) func(*world) {
		return func(w *world) {
			w.probe = func(time.Duration, string, string) (Probe, bool) { return w.lossy(share, ms) }
		}
	}
	for name, c := range map[string]changes{
		"fast hosts":           {},
		"slow hosts":           {slowGround},
		"a little worse":       {slowGround, delayed("c", 200*ms), syncs("c", s, 0)},
		"too little to notice": {delayed("c", 90*ms), syncs("c", 190*ms, 0)},
		"a little loss":        {onLinks("c", func(w *world, _ time.Duration) (Probe, bool) { return w.lossy(0.01, 40*ms) })},
		"3 % loss everywhere":  {everywhere(0.03)},
		"10 % loss everywhere": {everywhere(0.1)},
		"40 % loss everywhere": {everywhere(0.4)},
		"a far host":           {delayed("c", 250*ms), flagged("c", Peer{Nearest: 240 * ms})},
		"a compilation":        {slowToAnswer("c"), flagged("c", Peer{BusyCPU: true})},
		"a download":           {delayed("c", 300*ms), flagged("c", Peer{BusyNetwork: true})},
		"a backup":             {syncs("c", 3*s, 5<<20)},
		"a large file in each minute": {onDisk("c", func(now time.Duration) DiskWork {
			if age := now % time.Minute; age > 0 {
				return DiskWork{Took: age * time.Duration(oneIf(age < 8*s))}
			}
			return DiskWork{Bytes: 80 << 20}
		})},
		"a pause in each minute": {silentWhen("c", func(now time.Duration) bool { return now%time.Minute < 6*s })},
		"three short pauses":     {pauses("c", 3*s, 3)},
		"a dead host":            {silentWhen("c", func(time.Duration) bool { return true }), flagged("c", Peer{Dead: true})},
		"a stall in each minute": {
			onDisk("c", func(now time.Duration) DiskWork { return DiskWork{Took: max(now%time.Minute-57*s, ms)} }),
		},
		"an error in each minute": {
			onDisk("c", func(now time.Duration) DiskWork { return DiskWork{Failed: now%time.Minute == 0} }),
		},
		"shared storage that stalls": {func(w *world) {
			w.disk = func(now time.Duration, id string) DiskWork { // the hosts recover one after the other
				if age := now % time.Minute; age < 20*s+time.Duration(id[0]-'a')*s {
					return DiskWork{Took: age}
				}
				return DiskWork{Took: ms}
			}
		}},
	} {
		for seed := range uint64(2) {
			w := c.world(seed)
			for w.now < 30*time.Minute {
				w.tick()
				for _, id := range w.ids {
					if _, found := w.disks[id].Finding(id); found || len(w.links[id].Findings()) > 0 {
						t.Fatalf("%s, seed %d: %s has a finding after %s: %v", name, seed, id, w.now, w.links[id].Findings())
					}
				}
			}
		}
	}
}

func TestOneBadLinkIsFoundButSetsNobodyAside(t *testing.T) {
	w := newWorld(1, "a", "b", "c")
	w.probe = func(_ time.Duration, from, to string) (Probe, bool) {
		if from != "c" && to != "c" {
			return roundTrip(s)
		}
		return roundTrip(ms)
	}
	ids, _ := w.run(time.Minute)
	if a, b := w.links["a"].Findings(), w.links["b"].Findings(); len(ids) > 0 || len(a) != 1 || len(b) != 1 {
		t.Errorf("%v are set aside, with the findings %v and %v", ids, a, b)
	}
}

// A drawn fault broke one link for 5 of every 14 s. It was found only when it returned, and
// visitors waited for both outages.
func TestShortOutageOfOneLinkIsFoundOnceAndForgotten(t *testing.T) {
	w := newWorld(1, "a", "b", "c")
	w.probe = func(now time.Duration, from, to string) (Probe, bool) {
		if from != "c" && to != "c" && now < 2*s {
			return Probe{Patience, Patience}, false
		}
		return roundTrip(ms)
	}
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{s, 0}, {1500 * ms, 1}, {18 * s, 1}, {2 * s, 0}, {time.Minute, 0}} {
		ids, _ := w.run(step.after)
		if a, b := w.links["a"].Findings(), w.links["b"].Findings(); len(ids) > 0 || len(a) != step.want || len(b) != step.want {
			t.Errorf("after %s, %v are set aside, with the findings %v and %v", w.now, ids, a, b)
		}
	}
}

func TestNodeWhoseOtherLinkIsLateTooSuspectsNobody(t *testing.T) {
	late := Peer{Voter: true, Probes: []Probe{{Patience, Patience}}}
	var links Links
	for range 8 {
		links = links.After(map[string]Peer{"b": late, "c": {Voter: true}})
	}
	before := links.Suspect()
	for range 2 {
		links = links.After(map[string]Peer{"b": late, "c": late})
	}
	if before != "b" || links.Suspect() != "" {
		t.Errorf("it suspects %q, and then %q", before, links.Suspect())
	}
}

func TestOneOfTwoVotersBlamesNobody(t *testing.T) {
	w := newWorld(1, "a", "b")
	delayed("b", s)(w)
	w.run(time.Minute)
	if found := w.links["a"].Findings(); len(found) > 0 {
		t.Errorf("it finds %v", found)
	}
}

func TestProbationDoublesWithEachRelapseUntilItIsForgotten(t *testing.T) {
	w, sick := newWorld(1, "a", "b", "c"), false
	onDisk("c", func(time.Duration) DiskWork { return DiskWork{Failed: sick} })(w)
	var got []time.Duration
	for _, well := range []time.Duration{0, 0, 50 * time.Minute, 0, 0, 0, 0, 0, 0, 0, 2 * time.Hour} {
		w.run(well)
		sick = true
		w.run(10 * s)
		sick = false
		began := w.now
		for len(w.aside) > 0 {
			if w.aside["c"].Acute && w.now-began > 5*s {
				t.Fatalf("it is acute after %s", w.now-began)
			}
			w.tick()
		}
		got = append(got, w.now-began)
	}
	if want := "[20s 40s 1m20s 2m40s 5m20s 10m40s 21m20s 42m40s 1h0m0s 1h0m0s 20s]"; fmt.Sprint(got) != want {
		t.Errorf("the probations are %v, want %s", got, want)
	}
}

func TestScoreOfAWellNodeWithoutAVoteIsDropped(t *testing.T) {
	links, ticks := Links{}.After(map[string]Peer{"b": {Voter: true}, "x": {Probes: []Probe{{s, s}}, Answered: true}}), 0
	for ; links["x"].Troubled() || time.Duration(ticks)*Tick <= averagesLast; ticks++ {
		links = links.After(map[string]Peer{"b": {Voter: true}, "x": {}})
	}
	if _, kept := links["x"]; kept {
		t.Errorf("after %d ticks, the scores are %v", ticks, links)
	}
}

// nodesOf reads a cluster. Capitals vote. After a name, + marks a dead node, ! a lacking copy,
// and # a stuck disk. Then come the nodes of its findings, with a ? for those on probation.
func nodesOf(text string) (nodes []Node) {
	for word := range strings.FieldsSeq(text) {
		head, findings, _ := strings.Cut(word, ":")
		n := Node{ID: head[:1], Voter: head[0] < 'a', Alive: !strings.Contains(head, "+")}
		n.LacksCopy, n.Stuck = strings.Contains(head, "!"), strings.Contains(head, "#")
		for at, about := range findings {
			if about != '?' {
				n.Findings = append(n.Findings, Finding{NodeID: string(about), Acute: !strings.HasPrefix(findings[at+1:], "?")})
			}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func TestWhoIsSetAside(t *testing.T) {
	for cluster, want := range map[string]string{
		"A B C":                     "",
		"A:C B:C C":                 "C by AB",
		"A B C:C":                   "C by C",
		"A:C B:C C+":                "C by AB", // it may be about to return
		"A:C? B:C? C":               "C by AB",
		"A:C B:C C:AB":              "C by AB",
		"A:C B:C C:C":               "C by AB",
		"A:C? B:C C:C":              "C by C",
		"A:C B C":                   "",
		"A:CC B C":                  "",
		"A:B B:A C":                 "",
		"A:C B C x:C y:C":           "",
		"A:C B+:C C":                "",
		"A B C+:C":                  "",
		"A:C B!:C C":                "", // it may have the last good copy
		"A B+ C:C":                  "",
		"A B:B C:C":                 "",
		"A:BC B:AC C:AB":            "",
		"A B:B C#:C":                "C by C",
		"A B# C:C":                  "",
		"A B#:B C#:C":               "",
		"A x:x y:y v+ w+":           "x by x",
		"A B:B? C:C?":               "",
		"A B:B? C:C":                "C by C",
		"A:B?C B:C C:B?":            "C by AB",
		"A:x x":                     "",
		"A x:x":                     "x by x",
		"A:A x":                     "",
		"A:xy B:xy C x y":           "x by AB, y by AB",
		"A:wxyz B:wxyz C w x y z":   "w by AB, x by AB, y by AB",
		"A:x B:x C:C x":             "C by C",
		"A:E B:E C D E":             "",
		"A:E B:E C:E D:D E":         "D by D, E by ABC",
		"A:E B:E C:CE D:D E":        "",
		"A:unknown B:unknown C":     "",
		"A:x? B:x? C:y x y:y z:z v": "x by AB, y by y, z by z",
	} {
		var got []string
		for id, v := range Decide(nodesOf(cluster)) {
			got = append(got, id+" by "+strings.Join(slices.Sorted(slices.Values(v.Witnesses)), ""))
		}
		slices.Sort(got)
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", cluster, got, want)
		}
	}
}

func TestMostVotersStayAndOneNodeCondemnsNoOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := strings.Split("ABCDExyz", "")
		ids = slices.Delete(ids, rapid.IntRange(1, 5).Draw(t, "voters"), 5)
		finding := rapid.Custom(func(t *rapid.T) Finding {
			return Finding{NodeID: rapid.SampledFrom(ids).Draw(t, "about"), Acute: rapid.Bool().Draw(t, "acute")}
		})
		var nodes []Node
		for _, id := range ids {
			nodes = append(nodes, Node{
				ID: id, Voter: id < "a", Alive: rapid.IntRange(0, 9).Draw(t, "state") < 9,
				LacksCopy: rapid.IntRange(0, 9).Draw(t, "copy") == 9, Findings: rapid.SliceOfN(finding, 0, 3).Draw(t, "findings"),
			})
		}
		aside, voters, working := Decide(nodes), 0, 0
		for _, n := range nodes {
			v, isAside := aside[n.ID]
			if isAside && len(v.Witnesses) < 2 && v.Witnesses[0] != n.ID {
				t.Fatalf("%s is set aside by %v", n.ID, v.Witnesses)
			}
			if n.Voter {
				voters++
			}
			if n.Voter && n.Alive && !n.LacksCopy && !isAside {
				working++
			}
		}
		if len(aside) > 0 && (2*working <= voters || 2*len(aside) >= len(nodes)) {
			t.Fatalf("%v are set aside, and %d of %d voters work", aside, working, voters)
		}
	})
}
