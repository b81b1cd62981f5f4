package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// summary is the cluster line at the top of each view.
type summary struct {
	Problem string // why Status is missing
	Status  *api.Status
}

// loadSummary never fails: without a leader, the summary shows the reason.
func loadSummary(m *moment, _ question) (summary, error) {
	status, err := m.Status()
	if err != nil {
		return summary{Problem: api.FromError(err).Message}, nil
	}
	return summary{Status: status}, nil
}

// attention lists the problems that an operator should look at, worst first.
type attention struct {
	Level    string // "good", "warn" or "bad"
	Headline string
	Concerns []concern
}

// concern is one problem, with a link to details.
type concern struct {
	Level string
	Text  string
	Link  string
}

func loadAttention(m *moment, _ question) (attention, error) {
	status, err := m.Status()
	if err != nil {
		return attention{}, err
	}
	members, err := m.Members()
	if err != nil {
		return attention{}, err
	}
	providers, err := m.Providers()
	if err != nil && status.Copy == nil { // only the leader knows them
		return attention{}, err
	}
	routes, err := m.Routes()
	if err != nil {
		return attention{}, err
	}
	apps, err := m.Apps("")
	more := append(judgeApps(apps), judgeBlobs(m)...)
	if len(status.Copies) > 0 { // earlier leaders record the question as an attempt without permission
		more = append(more, judgeDatabases(m)...)
		more = append(more, judgeQueues(m)...)
	}
	return judge(m.withoutOldFailures(status, apps), members, providers, routes, more...), err
}

// judge returns the problems of a cluster. It is pure.
func judge(status *api.Status, members []api.Member, providers []api.Provider, routes []api.Route, more ...concern) attention {
	all := slices.Clone(more)
	add := func(level, link, format string, args ...any) {
		all = append(all, concern{level, fmt.Sprintf(format, args...), link})
	}
	if status.Copy != nil {
		add("bad", "", "There is no leader, so nothing starts, stops or moves. This page shows what node %s knows.", status.Copy.Node)
	}
	if status.Recovering {
		add("warn", "", "A new leader is collecting reports from the nodes. Some instances may be missing.")
	}
	all = slices.Concat(all, judgeMembers(status, members), judgeCopies(status))
	for _, p := range providers {
		for node, what := range p.Failures {
			add("bad", "/providers", "Provider %s is failing on %s: %s", p.ProviderID, node, what)
		}
	}
	all = slices.Concat(all, judgeRoutes(routes), judgeCertificates(routes))
	count := func(level, state, one, many string) {
		if n := status.Instances[state]; n == 1 {
			add(level, "/instances?status="+state, "%s", one)
		} else if n > 1 {
			add(level, "/instances?status="+state, many, n)
		}
	}
	count("bad", "unknown", "1 instance is on a node that can't be reached", "%d instances are on nodes that can't be reached")
	count("bad", "lost", "1 instance was lost with its node", "%d instances were lost with their nodes")
	count("bad", "crashed", "1 instance crashed and won't be restarted", "%d instances crashed and won't be restarted")
	count("warn", "restarting", "1 instance is waiting to restart", "%d instances are waiting to restart")

	slices.SortStableFunc(all, func(a, b concern) int { return cmp.Compare(a.Level, b.Level) }) // bad, note, warn
	at := attention{Level: "good", Headline: "Cluster is healthy", Concerns: all}
	for _, c := range all {
		switch {
		case c.Level == "bad":
			at.Level, at.Headline = "bad", "Cluster needs attention"
		case c.Level == "warn" && at.Level != "bad":
			at.Level, at.Headline = "warn", "Cluster has warnings"
		}
	}
	return at
}

func judgeCopies(status *api.Status) (all []concern) {
	for _, lack := range status.Lacks() {
		all = append(all, concern{"warn", "Node " + lack, "/nodes"})
	}
	return all
}

func judgeMembers(status *api.Status, members []api.Member) []concern {
	var all []concern
	versions := map[string]bool{}
	voters, dead := len(status.Voters), 0
	for _, n := range members {
		link := "/nodes/" + url.PathEscape(n.Name)
		switch n.State {
		case "dead":
			if n.Role != "agent" {
				dead++
			}
			all = append(all, concern{"bad", "Node " + n.Name + " is dead", link})
		case "suspect":
			all = append(all, concern{"warn", "Node " + n.Name + " is reachable, but its agent isn't reporting", link})
		case "draining":
			all = append(all, concern{"warn", "Node " + n.Name + " is draining and accepts no new instances", link})
		}
		if n.State != "left" && n.State != "dead" {
			versions[n.Version] = true
			if full := shareOf(n.CommittedMemoryBytes, n.MaxMemoryBytes); full.of >= nearlyFull {
				text := fmt.Sprintf("Node %s has reserved %s%% of its memory for instances", n.Name, brief(100*full.of))
				all = append(all, concern{"warn", text, link})
			}
			if n.Vitals != nil && n.Vitals.ShortOfMemory {
				text := "Node " + n.Name + " is short of memory for HTTP requests, so some wait or fail"
				all = append(all, concern{"warn", text, link})
			}
		}
	}
	if dead > 0 && voters-dead-1 <= voters/2 && status.Copy == nil {
		text := fmt.Sprintf("%d of %d voters dead: losing one more leaves the cluster without a leader", dead, voters)
		all = append(all, concern{"bad", text, "/nodes"})
	}
	if len(versions) > 1 {
		known := make([]string, 0, len(versions))
		for v := range versions {
			known = append(known, v)
		}
		slices.Sort(known)
		all = append(all, concern{"warn", "Nodes run different versions: " + strings.Join(known, ", "), "/nodes"})
	}
	return all
}

// figure is a count with a link to what it counts.
type figure struct {
	Name, Link string
	N          uint32
	Chosen     bool
}

// life lists statuses in display order.
var life = []string{"running", "starting", "restarting", "crashed", "lost", "stopped"}

func loadFigures(m *moment, _ question) ([]figure, error) {
	status, err := m.Status()
	if err != nil {
		return nil, err
	}
	return figures(status.Instances, func(name string) string { return "/instances?status=" + name }, ""), nil
}

// figures returns the counts in display order, unknown statuses last.
func figures(byStatus map[string]uint32, link func(string) string, chosen string) []figure {
	var all []figure
	for _, name := range life {
		all = append(all, figure{Name: name, N: byStatus[name]})
	}
	for name, n := range byStatus {
		if !slices.Contains(life, name) {
			all = append(all, figure{Name: name, N: n})
		}
	}
	for i := range all {
		all[i].Link, all[i].Chosen = link(all[i].Name), all[i].Name == chosen
	}
	return all
}

func loadBusiest(m *moment, q question) (list, error) {
	return m.Instances(q.path, &pb.ListInstancesRequest{
		Statuses: []pb.InstanceStatus{pb.InstanceStatus_INSTANCE_STATUS_RUNNING},
		Limit:    fewRows, Sort: pb.InstanceSort_INSTANCE_SORT_CPU, Descending: true,
	})
}

func loadRecent(m *moment, _ question) ([]happening, error) {
	events, err := m.Events()
	return m.happenings(newest(events, fewRows, func(api.Event) bool { return true })), err
}

// happening is an event with the name of its node.
type happening struct {
	api.Event

	Node string
}

// happenings returns events as most views show them, without request ids.
func (m *moment) happenings(events []api.Event) []happening {
	all := m.traced(events)
	for i, e := range all {
		all[i].Details = maps.Clone(e.Details)
		for _, id := range []string{"correlation_id", "trace_id"} {
			delete(all[i].Details, id)
		}
	}
	return all
}

// traced returns events with all their details.
func (m *moment) traced(events []api.Event) []happening {
	names := m.names()
	all := make([]happening, 0, len(events))
	for _, e := range events {
		all = append(all, happening{e, cmp.Or(names[e.NodeID], e.NodeID)})
	}
	return all
}

// newest returns up to most matching events, newest first.
func newest(events []api.Event, most int, wanted func(api.Event) bool) []api.Event {
	var some []api.Event
	for _, e := range slices.Backward(events) {
		if len(some) == most {
			break
		}
		if wanted(e) {
			some = append(some, e)
		}
	}
	return some
}
