package web

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// column is a sortable column of the list.
type column struct {
	Name, Link string
	Order      string // "ascending", "descending", or "" if the list is sorted by another column
}

// instanceList is one page of the list.
type instanceList struct {
	pages

	Columns   []column
	Instances []api.Instance
}

// listOf returns the request for a page of instances. Without a status filter, it selects live
// ones.
func (q question) listOf() (*pb.ListInstancesRequest, error) {
	req := &pb.ListInstancesRequest{
		Filter: q.values.Get("q"), Name: q.values.Get("name"), Node: q.values.Get("node"),
		Offset: uint32((q.page() - 1) * perPage), Limit: perPage,
	}
	switch status := q.values.Get("status"); status {
	case "", "live":
	case "all":
		req.All = true
	default:
		named, ok := api.StatusNamed(status)
		if !ok {
			return nil, rpc.Errorf(
				rpc.InvalidRequest,
				"status=%q is invalid; use live, all, %s",
				status,
				strings.Join(api.Statuses(), ", "),
			)
		}
		req.Statuses = []pb.InstanceStatus{named}
	}
	var err error
	req.Sort, req.Descending, err = sortOf(q.values.Get("sort"))
	return req, err
}

func loadInstances(m *moment, q question) (instanceList, error) {
	req, err := q.listOf()
	if err != nil {
		return instanceList{}, err
	}
	found, err := m.Instances(q.URL(), req)
	if err != nil {
		return instanceList{}, err
	}
	list := instanceList{pages: q.pages(found.Total), Instances: found.Instances}
	by := q.values.Get("sort")
	for _, name := range []string{"name", "status", "node", "started", "restarts", "cpu", "memory"} {
		c := column{Name: name, Link: q.with("sort", name)}
		switch by {
		case name:
			c.Order, c.Link = "ascending", q.with("sort", "-"+name)
		case "-" + name:
			c.Order, c.Link = "descending", q.with("sort", "")
		case "":
			if slices.Contains([]string{"started", "restarts", "cpu", "memory"}, name) {
				c.Link = q.with("sort", "-"+name) // largest first is more useful
			}
		}
		list.Columns = append(list.Columns, c)
	}
	return list, nil
}

func loadStatuses(m *moment, q question) ([]figure, error) {
	status, err := m.Status()
	if err != nil {
		return nil, err
	}
	chosen := q.values.Get("status")
	chosen = cmp.Or(chosen, "live")
	in := status.Instances
	var all uint32
	for _, n := range in {
		all += n
	}
	live := in["running"] + in["starting"] + in["restarting"] + in["unknown"]
	first := []figure{
		{Name: "live", N: live, Link: q.with("status", ""), Chosen: chosen == "live"},
		{Name: "all", N: all, Link: q.with("status", "all"), Chosen: chosen == "all"},
	}
	return append(first, figures(in, func(name string) string { return q.with("status", name) }, chosen)...), nil
}

func loadRecord(m *moment, q question) (api.Instance, error) { return m.Instance(q.ref) }

// lifeStory is the history of an instance, taken from its events.
type lifeStory struct {
	Instance api.Instance
	Events   []happening // newest first
	More     bool        // there are older events
	Link     string      // to all events
	Strip    strip
}

// shownLife limits the events shown. A crash loop causes thousands.
const shownLife = 12

func loadLife(m *moment, q question) (lifeStory, error) {
	one, err := m.Instance(q.ref)
	if err != nil {
		return lifeStory{}, err
	}
	events, err := m.eventsOf(&pb.WatchEventsRequest{InstanceId: one.InstanceID})
	if err != nil {
		return lifeStory{}, err
	}
	mine := newest(events, mostSpans, func(e api.Event) bool { return e.InstanceID == one.InstanceID })
	story := lifeStory{
		Instance: one, Events: m.happenings(mine[:min(shownLife, len(mine))]), More: len(mine) > shownLife,
		Link: "/events?q=" + url.QueryEscape(one.InstanceID), Strip: stripOf(one, mine, m.at),
	}
	return story, nil
}

// mostSpans limits the spans of a strip. More would be narrower than a pixel.
const mostSpans = 400

// strip is the timeline of an instance: a bar with a span for each state.
type strip struct {
	Spans    []span
	From, To time.Time
	Now      bool // To is now
}

// span is a period in one state. Position and width are in thousandths of the strip.
type span struct {
	State    string
	At, Wide float64
}

// X returns the position for SVG.
func (s span) X() string { return strconv.FormatFloat(s.At, 'f', 1, 64) }

// Width returns the width for SVG, at least 2 so that the span is visible.
func (s span) Width() string { return strconv.FormatFloat(max(s.Wide, 2), 'f', 1, 64) }

// stripOf computes the timeline of an instance from its events. It is pure.
func stripOf(one api.Instance, newestFirst []api.Event, now time.Time) strip {
	var s strip
	var marks []api.Event
	states := map[string]string{
		"instance.started": "running", "instance.restarted": "running", "instance.crashed": "crashed", "instance.stopped": "stopped",
		"instance.lost": "lost", "instance.relocated": "running",
	}
	node := ""
	for _, e := range slices.Backward(newestFirst) {
		state := states[e.Type]
		switch {
		case state == "" || e.Time == nil:
			continue
		case state == "running":
			node = e.NodeID
		case node != "" && e.NodeID != node:
			continue // a lost node returned and stopped its outdated copy
		}
		marks = append(marks, e)
	}
	if len(marks) == 0 {
		return s
	}
	s.From, s.To, s.Now = *marks[0].Time, now, true
	if one.FinishedAt != nil && one.Status != "restarting" && one.FinishedAt.After(s.From) && one.FinishedAt.Before(now) {
		s.Now = false
		s.To = one.FinishedAt.Add(max(time.Second, one.FinishedAt.Sub(s.From)/50)) // make the end visible
	}
	whole := s.To.Sub(s.From)
	if whole <= 0 {
		return strip{}
	}
	place := func(t time.Time) float64 {
		return 1000 * float64(min(max(t.Sub(s.From), 0), whole)) / float64(whole)
	}
	for i, e := range marks {
		end := s.To
		if i+1 < len(marks) {
			end = *marks[i+1].Time
		}
		at := place(*e.Time)
		s.Spans = append(s.Spans, span{states[e.Type], at, max(place(end)-at, 0)})
	}
	return s
}
