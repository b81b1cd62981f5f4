package problem

import (
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostReserved is the share of its memory that a node may reserve or plan without a warning.
const mostReserved = 0.9

const (
	// rebootTakes is how long a host may need to restart, and to catch up.
	rebootTakes = 10 * time.Minute
	// settlesIn is how long a node that has started may need for its instances and reports.
	settlesIn = 2 * time.Minute
)

// OfNodes returns the problems of the nodes, and of their copies.
func OfNodes(status api.Status, members []api.Member) (all List) {
	versions, dead := map[string]bool{}, 0
	for _, n := range members {
		link := "/nodes/" + url.PathEscape(n.Name)
		switch n.State {
		case "left":
			continue
		case "dead":
			_, gossip, _ := net.SplitHostPort(n.GossipAddr)
			_, calls, _ := net.SplitHostPort(n.RPCAddr)
			all.Add(Critical, Node, n.Name, link, "Node %s"+isDead+"start it again. If it runs, allow the ports %s (TCP and UDP) "+
				"and %s (TCP) between the hosts. If its host is gone, run `wasmatrix node remove %[1]s`", n.Name, gossip, calls)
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

// AwaitRestarts delays the alerts about what a drain or an orderly restart of a host causes. Those
// problems stay in the list, because it isn't safe to restart the next host yet.
func (l List) AwaitRestarts(members []*pb.Member) {
	for _, m := range members {
		if m.GetState() == "dead" {
			continue
		}
		up := m.GetVitals().GetUpFor().AsDuration()
		if m.GetState() == "left" || m.GetState() == "draining" {
			up = 0
		}
		for _, p := range l {
			kind, subject := p.GetKind(), p.GetSubject()
			itsCopy := kind == Copy && (subject == m.GetName() || subject == m.GetName()+" away")
			lessRoom := kind == Cluster && subject == "failover" || kind == Node && strings.HasSuffix(subject, " memory") ||
				kind == App && strings.Contains(p.GetText(), fewInstances)
			if itsCopy && up < rebootTakes || lessRoom && up < settlesIn {
				p.Grace = durationpb.New(rebootTakes)
			}
		}
	}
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
