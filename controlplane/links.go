package controlplane

import (
	"maps"
	"net"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// linksAndClocks names the links that are broken, slow or lose large packets, and the clocks that
// are off.
func linksAndClocks(members []*pb.Member, found linkwatch.Findings) (all problem.List) {
	alive := aliveByID(members)
	for _, l := range groupLinks(alive, func(m *pb.Member) []string { return found.Broken[m.GetNodeId()] }) {
		_, port, _ := net.SplitHostPort(l.node.GetRpcAddr())
		all.Add(problem.Critical, problem.Link, l.node.GetName()+" broken", "/nodes",
			"the link between %s and %s is broken, although the nodes are alive: "+
				"check the routes of their hosts, and allow TCP port %s in the firewalls", l.node.GetName(), l.others, port)
	}
	for _, l := range groupLinks(alive, func(m *pb.Member) []string { return found.Unreached[m.GetNodeId()] }) {
		all.Add(problem.Critical, problem.Link, l.node.GetName(), "/nodes",
			"large packets are lost between %s and %s, so calls and replication hang: "+
				"lower the MTU of the hosts to the MTU of the network path, or allow ICMP in the firewalls", l.node.GetName(), l.others)
	}
	for _, l := range groupLinks(alive, func(m *pb.Member) []string { return onlySlow(found, m.GetNodeId()) }) {
		all.Add(problem.Warning, problem.Link, l.node.GetName()+" slow", "/nodes",
			"the link between %s and %s is much slower than the others, or loses packets: check the network between their hosts",
			l.node.GetName(), l.others)
	}
	for _, id := range slices.Sorted(maps.Keys(alive)) {
		if offset, off := found.Clocks[id]; off {
			name, way := alive[id].GetName(), "ahead of"
			if offset < 0 {
				way = "behind"
			}
			all.Add(problem.Warning, problem.Clock, name, "/nodes", "the clock of %s is %s %s the rest of the cluster, "+
				"which affects schedules, expiry and restores: synchronize all hosts with NTP", name, offset.Abs().Round(time.Second), way)
		}
	}
	return all
}

// onlySlow returns the nodes that a voter finds slow, unless the cause of that is known.
func onlySlow(found linkwatch.Findings, nodeID string) []string {
	finds := func(a, b string) bool {
		return slices.Contains(found.Broken[a], b) || slices.Contains(found.Unreached[a], b)
	}
	return slices.DeleteFunc(slices.Clone(found.Slow[nodeID]), func(other string) bool {
		return finds(nodeID, other) || finds(other, nodeID)
	})
}

// deathNoticedWithin is how long gossip may take to find a node dead, if most nodes die at once.
const deathNoticedWithin = 20 * time.Second

// mayHaveDied reports whether a node's reports have ended so recently that its links may be fine.
func (s *Server) mayHaveDied(nodeID string) bool {
	silent, ever := s.Reporters.Silence(nodeID)
	return ever && silent < deathNoticedWithin && !s.Reporters.Reporting(nodeID)
}
