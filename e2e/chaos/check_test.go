package chaos

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

// builder builds a history with one event per second.
type builder struct {
	events []Event
	seen   map[string]Seen
}

func (s *builder) add(e Event) {
	e.Time, e.Round = time.Unix(int64(len(s.events)), 0), 1
	s.events = append(s.events, e)
}

// run adds a start with its outcome.
func (s *builder) run(instance, node, policy, phase string) {
	s.add(Event{What: Run, Phase: Asked, Instance: instance, Policy: policy})
	s.add(Event{What: Run, Phase: phase, Instance: instance, Policy: policy, Node: node})
}

func (s *builder) stop(instance, phase string) {
	s.add(Event{What: Stop, Phase: Asked, Instance: instance})
	s.add(Event{What: Stop, Phase: phase, Instance: instance})
}

func (s *builder) kill(nodes ...string) {
	s.add(Event{What: Struck, Fault: &Fault{Kind: Kill}, Nodes: nodes})
}

// runs makes an instance appear in ps, in the agent's list and in the output of its node.
func (s *builder) runs(instance, node string) {
	row := Row{Instance: instance, Node: node, Status: "running", Generation: 1}
	here := s.seen[node]
	here.Runs = append(here.Runs, row)
	here.Pulses[instance] = append(here.Pulses[instance], "nonce"+instance)
	here.Guests++
	s.seen[node] = here
	for name, n := range s.seen {
		n.Lists = append(n.Lists, row)
		s.seen[name] = n
	}
}

func (s *builder) change(node string, change func(*Seen)) {
	seen := s.seen[node]
	change(&seen)
	s.seen[node] = seen
}

func (s *builder) look() {
	s.add(Event{What: Looked, Seen: s.seen})
	s.seen = idle()
}

func idle() map[string]Seen {
	seen := map[string]Seen{}
	for _, n := range []string{"n1", "n2", "n3"} {
		seen[n] = Seen{Pulses: map[string][]string{}, Gauges: Gauges{Goroutines: 100, OpenFiles: 30, DataBytes: 1 << 20}}
	}
	return seen
}

// correct returns a history without violations, up to the observation.
func correct() *builder {
	s := &builder{seen: idle()}
	s.run("steady", "n1", "always", OK)
	s.run("stopped", "n1", "always", OK)
	s.stop("stopped", OK)
	s.run("maybe-started", "", "always", Unknown)
	s.run("maybe-not", "", "always", Unknown)
	s.run("refused", "", "always", Failed)
	s.run("maybe-stopped", "n2", "always", OK)
	s.stop("maybe-stopped", Unknown)
	s.run("maybe-running", "n2", "always", OK)
	s.stop("maybe-running", Unknown)
	s.run("never", "n2", "never", OK) // lost if its node was declared lost
	s.runs("steady", "n3")            // it moved
	s.runs("maybe-started", "n1")
	s.runs("maybe-running", "n2")
	return s
}

func TestCheckAcceptsACorrectHistory(t *testing.T) {
	s := correct()
	s.look()
	want(t, Check(s.events))
}

func TestCheckFindsEachViolation(t *testing.T) {
	for name, test := range map[string]struct {
		modify func(*builder)
		want   string
	}{
		"a second copy that an agent knows of": {func(s *builder) {
			s.change("n2", func(n *Seen) {
				n.Runs = append(n.Runs,
					Row{Instance: "steady", Node: "n2", Status: "running", Generation: 1})
			})
		}, Double},
		"a second copy that only shows in the output": {func(s *builder) {
			s.change("n2", func(n *Seen) { n.Pulses["steady"] = []string{"other"} })
		}, Double},
		"a second copy on the same node": {func(s *builder) {
			s.change("n3", func(n *Seen) { n.Pulses["steady"] = append(n.Pulses["steady"], "other") })
		}, Double},
		"a second copy of an unacknowledged start": {func(s *builder) {
			s.change("n2", func(n *Seen) { n.Pulses["maybe-started"] = []string{"other"} })
		}, Double},
		"a guest that its agent does not list": {func(s *builder) {
			s.change("n2", func(n *Seen) { n.Guests++ })
		}, Orphan},
		"a duplicate row": {func(s *builder) {
			for _, node := range []string{"n1", "n2", "n3"} {
				s.change(node, func(n *Seen) {
					n.Lists = append(n.Lists,
						Row{Instance: "steady", Node: "n1", Status: "running", Generation: 1})
				})
			}
		}, Double},
		"a lost instance": {func(s *builder) { s.run("gone", "n1", "always", OK) }, Lost},
		"a lost instance that is still listed": {func(s *builder) {
			s.change("n3",
				func(n *Seen) { n.Runs, n.Pulses, n.Guests = nil, nil, 0 })
		}, Lost},
		"an instance without output": {func(s *builder) { s.change("n3", func(n *Seen) { n.Pulses = nil }) }, Lost},
		"an instance that keeps restarting": {func(s *builder) {
			s.change("n3", func(n *Seen) { n.Runs[0].Status = "restarting" })
		}, Lost},
		"a stopped instance that runs again": {func(s *builder) { s.runs("stopped", "n2") }, Resurrected},
		"a stopped instance that only shows in the output": {func(s *builder) {
			s.change("n2",
				func(n *Seen) { n.Pulses["stopped"] = []string{"x"} })
		}, Resurrected},
		"a stopped instance that is listed as running": {func(s *builder) {
			everyLists(s,
				Row{Instance: "stopped", Node: "n1", Status: "running", Generation: 1})
		}, Resurrected},
		"a listed instance that no agent runs": {func(s *builder) {
			everyLists(s,
				Row{Instance: "maybe-not", Node: "n1", Status: "starting", Generation: 1})
		}, Untrue},
		"a node with a different list": {func(s *builder) { s.change("n2", func(n *Seen) { n.Lists = n.Lists[1:] }) }, Disagree},
		"an unknown instance":          {func(s *builder) { s.runs("who", "n2") }, Stranger},
	} {
		t.Run(name, func(t *testing.T) {
			s := correct()
			test.modify(s)
			s.look()
			want(t, Check(s.events), test.want)
		})
	}
}

func everyLists(s *builder, row Row) {
	for _, node := range []string{"n1", "n2", "n3"} {
		s.change(node, func(n *Seen) { n.Lists = append(n.Lists, row) })
	}
}

func TestCheckFindsGrowth(t *testing.T) {
	s := correct()
	s.look()
	for _, grown := range []Gauges{{Goroutines: 5000}, {OpenFiles: 5000}, {DataBytes: 1 << 30}} {
		later := &builder{events: slices.Clone(s.events), seen: correct().seen}
		later.change("n2", func(n *Seen) { n.Gauges = grown })
		later.look()
		want(t, Check(later.events), Growth)
	}
}

func TestHistoryRoundTrips(t *testing.T) {
	s := correct()
	s.kill("n1")
	s.look()
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	for _, e := range s.events {
		if err := encoder.Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	read, err := ReadHistory(&lines)
	if err != nil || len(read) != len(s.events) {
		t.Fatalf("read %d of %d events: %v", len(read), len(s.events), err)
	}
	want(t, Check(read))
}

func want(t *testing.T, found []Violation, problems ...string) {
	t.Helper()
	var got []string
	for _, v := range found {
		got = append(got, v.Problem)
	}
	if !slices.Equal(got, problems) {
		t.Errorf("found %q, want %q\n%s", got, problems, strings.TrimSpace(violations(found).Error()))
	}
}
