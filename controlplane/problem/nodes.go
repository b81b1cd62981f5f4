package problem

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
)

// mostReserved is the share of its memory that a node may reserve or plan without a warning.
const mostReserved = 0.9

// OfNodes returns the problems of the nodes, and of their copies.
func OfNodes(status api.Status, members []api.Member) (all List) {
	versions, dead := map[string]bool{}, 0
	for _, n := range members {
		link := "/nodes/" + url.PathEscape(n.Name)
		switch n.State {
		case "left":
			continue
		case "dead":
			all.Add(Critical, Node, n.Name, link,
				"Node %s is dead: start it again, or take it out with `wasmatrix node remove %[1]s`", n.Name)
			if n.Role != "agent" {
				dead++
			}
			continue
		case "suspect":
			all.Add(Warning, Node, n.Name, link, "Node %s doesn't report: check its host and its log", n.Name)
		case "draining":
			all.Add(Note, Node, n.Name, link, "Node %s is draining and accepts no new instances", n.Name)
		}
		versions[n.Version] = true
		all = append(all, ofLiveNode(status, n, link)...)
	}
	if voters := len(status.Voters); dead > 0 && voters-dead-1 <= voters/2 && status.Copy == nil {
		all.Add(Note, Quorum, "margin", "/nodes",
			"%d of %d voters dead: losing one more leaves the cluster without a leader", dead, voters)
	}
	if len(versions) > 1 {
		all.Add(Warning, Version, "", "/nodes", "Nodes run different versions: %s. Upgrade the older ones",
			strings.Join(slices.Sorted(maps.Keys(versions)), ", "))
	}
	return all
}

func ofLiveNode(status api.Status, n api.Member, link string) (all List) {
	if reserved := share(n.CommittedMemoryBytes, n.MaxMemoryBytes); reserved >= mostReserved {
		all.Add(Warning, Node, n.Name+" memory", link,
			"Node %s has reserved %.0f%% of its memory for instances: raise its --max-memory, or add a node", n.Name, 100*reserved)
	}
	if n.Vitals != nil && n.Vitals.DiskProblem != "" {
		all.Add(Warning, Disk, n.Name, link, "New instances may fail on node %s: %s. Check its disk", n.Name, n.Vitals.DiskProblem)
	}
	lacks := slices.DeleteFunc(status.Lacks(), func(text string) bool { return !strings.HasPrefix(text, n.Name+" ") })
	if len(lacks) > 0 {
		all.Add(Warning, Copy, n.Name, link, "Node %s. If that lasts, see its log", strings.Join(lacks, "; "))
	}
	return all
}

// OfProviders returns the providers that fail.
func OfProviders(providers []api.Provider) (all List) {
	for _, p := range providers {
		if nodes := slices.Sorted(maps.Keys(p.Failures)); len(nodes) > 0 {
			all.Add(Critical, Provider, p.ProviderID, "/providers", "Provider %s is failing on %.100s: %s. Check its backend",
				p.ProviderID, strings.Join(nodes, ", "), p.Failures[nodes[0]])
		}
	}
	return all
}

func share[N int64 | uint64 | float64](part, whole N) float64 {
	if whole <= 0 {
		return 0
	}
	return float64(part) / float64(whole)
}
