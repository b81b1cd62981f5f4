package web

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// fewTiles is the number of nodes on the overview.
const fewTiles = 24

// nodeList is one page of nodes, those with problems first.
type nodeList struct {
	pages

	Nodes []api.Member
	More  int // number of nodes not shown
}

func loadNodes(m *moment, q question) (nodeList, error) {
	all, err := m.Members()
	if err != nil {
		return nodeList{}, err
	}
	all = slices.Clone(all) // the moment shares the slice
	rank := func(n api.Member) int {
		return cmp.Or(slices.Index([]string{"dead", "suspect", "draining", "alive", "left"}, n.State), 0)
	}
	role := func(n api.Member) int { return slices.Index([]string{"leader", "voter", "agent"}, n.Role) }
	slices.SortStableFunc(all, func(a, b api.Member) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(role(a), role(b)), strings.Compare(a.Name, b.Name))
	})
	list := nodeList{pages: q.pages(len(all))}
	if q.view.name == "overview" {
		list.Nodes = all[:min(fewTiles, len(all))]
		list.More = len(all) - len(list.Nodes)
		return list, nil
	}
	from := min(list.First()-1, len(all))
	list.Nodes = all[from:min(from+perPage, len(all))]
	return list, nil
}

// member returns the node with the given name or ID.
func (m *moment) member(ref string) (api.Member, error) {
	all, err := m.Members()
	if err != nil {
		return api.Member{}, err
	}
	i := slices.IndexFunc(all, func(n api.Member) bool { return n.Name == ref || n.NodeID == ref })
	if i < 0 {
		return api.Member{}, rpc.Errorf(rpc.NodeNotFound, "no node %q in this cluster", ref)
	}
	return all[i], nil
}

func loadNode(m *moment, q question) (api.Member, error) { return m.member(q.ref) }

// onNode lists the newest instances on a node.
type onNode struct {
	Instances []api.Instance
	Total     int
	Link      string // to all instances on the node
}

func loadOnNode(m *moment, q question) (onNode, error) {
	node, err := m.member(q.ref)
	if err != nil {
		return onNode{}, err
	}
	found, err := m.Instances(q.path, &pb.ListInstancesRequest{
		Node: node.NodeID, Limit: fewRows, Sort: pb.InstanceSort_INSTANCE_SORT_STARTED, Descending: true,
	})
	return onNode{found.Instances, found.Total, "/instances?node=" + url.QueryEscape(node.Name)}, err
}

func loadNodeEvents(m *moment, q question) ([]happening, error) {
	node, err := m.member(q.ref)
	if err != nil {
		return nil, err
	}
	events, err := m.eventsOf(&pb.WatchEventsRequest{NodeId: node.NodeID})
	return m.happenings(newest(events, 2*fewRows, func(e api.Event) bool { return e.NodeID == node.NodeID })), err
}

func loadProviders(m *moment, _ question) ([]api.Provider, error) { return m.Providers() }

// eventList is one page of events, newest first.
type eventList struct {
	pages

	Events []happening
}

func loadEvents(m *moment, q question) (eventList, error) {
	events, err := m.Events()
	if err != nil {
		return eventList{}, err
	}
	kind, words := q.values.Get("type"), strings.ToLower(q.values.Get("q"))
	var found []api.Event
	for _, e := range slices.Backward(events) {
		if (kind == "" || e.Type == kind || strings.HasPrefix(e.Type, kind+".")) && (words == "" || mentions(e, words)) {
			found = append(found, e)
		}
	}
	list := eventList{pages: q.pages(len(found))}
	from := min(list.First()-1, len(found))
	list.Events = m.traced(found[from:min(from+perPage, len(found))])
	return list, nil
}

// mentions reports whether an event contains a text, which must be in lower case.
func mentions(e api.Event, words string) bool {
	has := func(s string) bool { return strings.Contains(strings.ToLower(s), words) }
	if has(e.InstanceID) || has(e.Name) || has(e.NodeID) {
		return true
	}
	for _, value := range e.Details {
		if has(value) {
			return true
		}
	}
	return false
}
