package web

import (
	"cmp"
	"context"
	"maps"
	"slices"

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

// attention is what the headline of the overview sums up.
type attention struct {
	Problems []api.Problem
	Backup   *api.Backup
}

func loadAttention(m *moment, q question) (a attention, err error) {
	if status, err := m.Status(); err == nil { // the summary shows the error
		a.Backup = status.Backup
	}
	a.Problems, err = loadProblems(m, q)
	return a, err
}

// loadProblems returns the open problems of the cluster, or of the app that the page is about.
func loadProblems(m *moment, q question) ([]api.Problem, error) {
	all, err := m.problems.get(func() ([]api.Problem, error) {
		ctx, cancel := context.WithTimeout(m.ctx, 2*probeTimeout)
		defer cancel()
		resp, err := m.s.cfg.ControlPlane.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{Check: true})
		return api.FromStatus(resp).Problems, m.s.explain(err)
	})
	return slices.DeleteFunc(slices.Clone(all), func(p api.Problem) bool { return q.ref != "" && p.App != q.ref }), err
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
