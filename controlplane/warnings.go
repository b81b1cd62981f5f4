package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/cluster/linkwatch"
	"github.com/wasmatrix/wasmatrix/controlplane/apps"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// warnings returns the problems that the control plane sees by itself, the most urgent first.
func (s *Server) warnings(members []*pb.Member) problem.List {
	all := append(s.cfg.Warnings(), sickHosts(s.Cluster.Members())...)
	var found linkwatch.Findings
	if s.cfg.Links != nil {
		found = s.cfg.Links(slices.Sorted(maps.Keys(aliveByID(members))))
		for id, others := range found.Broken {
			found.Broken[id] = slices.DeleteFunc(others, func(other string) bool {
				return s.mayHaveDied(other) || s.isSlowHost(id) || s.isSlowHost(other)
			})
		}
		all = append(all, linksAndClocks(members, found)...)
	}
	if err := s.cfg.Restoring(); err != nil {
		all.Add(problem.Warning, problem.Cluster, "restoring", "", "%s", err)
	}
	if without, _ := s.Vacancy.Leaderless(); without >= view.ElectionMost {
		reason, advice := s.Vacancy.WhyLeaderless()
		all.Add(problem.Critical, problem.Quorum, "", "", "there is no leader, so nothing starts, stops or moves: %s; %s",
			reason, advice)
	} else if stuck := s.stuck(members); len(stuck) > 0 {
		all.Add(problem.Critical, problem.Instance, "stuck", "/events",
			"%s can't be reached, but the instances there have not moved: `wasmatrix events` says why", strings.Join(stuck, ", "))
	}
	if l, err := s.leading(); err == nil {
		all.AddTexts(problem.Warning, problem.Instance, l.Mover.Warnings()...)
	}
	_, copies := s.cfg.DataCopies()
	all = append(all, s.pausedApps()...)
	all = append(all, copies...)
	all.AddTexts(problem.Warning, problem.Disk, fullDisks(members)...)
	all.AddTexts(problem.Warning, problem.Node, shortOfMemory(members)...)
	all = append(all, warnings(members, func(a, b string) bool {
		return slices.Contains(found.Broken[a], b) || slices.Contains(found.Slow[a], b) || s.isSlowHost(a)
	})...)
	all.AddTexts(problem.Warning, problem.Certificate, s.autoTLSWarnings()...)
	return all
}

// pausedApps returns the apps that are stopped for a restore which the cluster won't finish.
func (s *Server) pausedApps() (all problem.List) {
	for _, r := range s.FSM.NewestReleases() {
		if app := r.GetApp(); release.Pauses(r) && s.FSM.ActiveRestore(app) == nil {
			text := apps.PausedAdvice(r)
			if s.FSM.BlobStorage().GetHistoryLimitBytes() > 0 {
				text += ". Until then, the history of all apps may exceed its limit in S3"
			}
			all.Add(problem.Warning, problem.App, app+" paused", "/apps/"+app, "%s", text).App = app
		}
	}
	return all
}

// stuck names the dead nodes whose instances should run elsewhere by now.
func (s *Server) stuck(members []*pb.Member) (names []string) {
	for _, m := range members {
		silentFor, ever := s.Reporters.Silence(m.GetNodeId())
		if m.GetState() == "dead" && m.GetInstances() > 0 && ever && silentFor > 2*view.ReportsEvery+time.Duration(s.lossGrace.Load()) {
			names = append(names, m.GetName())
		}
	}
	return names
}

// isSlowHost reports whether a node is set aside for a cause that also explains its lost packets.
func (s *Server) isSlowHost(nodeID string) bool {
	m, _ := s.Cluster.Member(nodeID)
	return m.Aside != nil && !m.Aside.OfDisk()
}

// sickHosts names the nodes that are set aside, and the live ones whose disks hang or fail.
func sickHosts(members []cluster.Member) (all problem.List) {
	for _, m := range members {
		page := "/nodes/" + url.PathEscape(m.Name)
		switch {
		case m.BadDisk && view.Reachable(m) && (m.Aside == nil || m.Aside.Symptom != health.SlowAnswers): // starved writes seem to hang
			all.Add(problem.Critical, problem.Disk, m.Name+" bad", page,
				"writes to the disk of node %s hang or fail, so the node can't store anything: "+
					"its log has the cause. Free or repair the disk, or replace the host", m.Name)
		case m.Aside == nil:
		case m.Aside.OfDisk():
			all.Add(problem.Critical, problem.Disk, m.Name+" bad", page, asideText, m.Name, m.Aside)
		default:
			all.Add(problem.Critical, problem.Node, m.Name+" aside", page, asideText, m.Name, m.Aside)
		}
	}
	return all
}

const asideText = "node %s is set aside, and other nodes do its work until it is well again: %s"

// fullDisks names the voters that soon can't keep their copies current.
func fullDisks(members []*pb.Member) (all []string) {
	for _, m := range members {
		switch v := m.GetVitals(); {
		case m.GetRole() == "agent", m.GetState() == "dead", m.GetState() == "left":
		case v.GetDiskNearlyFull():
			all = append(all, fmt.Sprintf("the disk of voter %s is nearly full, "+
				"and guests can store data only while most voters have space: free some in its data directory", m.GetName()))
		case v.GetDisk().GetWarning() != "":
			all = append(all, fmt.Sprintf("the disk of voter %s %s; delete data, or enlarge it", m.GetName(), v.GetDisk().GetWarning()))
		}
	}
	return all
}

// shortOfMemory names the nodes whose apps have lacked memory in the last minute.
func shortOfMemory(members []*pb.Member) (all []string) {
	for _, m := range members {
		if m.GetVitals().GetShortOfMemory() && m.GetState() != "dead" && m.GetState() != "left" {
			all = append(all, fmt.Sprintf("node %s is short of memory, so some work waits or fails: "+
				"raise its --max-memory, or add nodes and instances", m.GetName()))
		}
	}
	return all
}

// warnings returns what an operator should change although everything seems to work. faulty
// reports whether the link from one node to another has a problem of its own.
func warnings(members []*pb.Member, faulty func(a, b string) bool) (all problem.List) {
	alive := aliveByID(members)
	if len(alive) == 2 {
		all.AddTexts(problem.Note, problem.Cluster,
			"only two nodes are alive, so nothing moves if one of them is lost: start a third one")
	}
	all.AddTexts(problem.Warning, problem.Cluster, blockedUDP(alive, faulty)...)
	return all
}

func aliveByID(members []*pb.Member) map[string]*pb.Member {
	alive := map[string]*pb.Member{}
	for _, m := range members {
		if m.GetState() != "dead" && m.GetState() != "left" {
			alive[m.GetNodeId()] = m
		}
	}
	return alive
}

// blockedUDP names the nodes that can't exchange UDP packets with others, although TCP works.
func blockedUDP(alive map[string]*pb.Member, faulty func(a, b string) bool) (all []string) {
	silent := func(m *pb.Member) []string {
		return slices.DeleteFunc(slices.Clone(m.GetVitals().GetUdpSilentIds()), func(other string) bool {
			return faulty(m.GetNodeId(), other) || faulty(other, m.GetNodeId())
		})
	}
	for _, l := range groupLinks(alive, silent) {
		_, port, _ := net.SplitHostPort(l.node.GetGossipAddr())
		all = append(all, fmt.Sprintf("UDP port %s is blocked between %s and %s, "+
			"so failures are noticed late: allow it in the firewalls", port, l.node.GetName(), l.others))
	}
	return all
}

// badLinks holds a node, and the names at the other ends of its bad links.
type badLinks struct {
	node   *pb.Member
	others string
}

// groupLinks groups bad links by node. Usually one host is the reason. All others then miss its
// packets, and it misses theirs, so the node with the most bad links comes first, and explains
// those of the others.
func groupLinks(alive map[string]*pb.Member, unreached func(*pb.Member) []string) (all []badLinks) {
	silent := map[string]map[string]bool{} // by node id: the nodes at the other end
	add := func(a, b string) {
		if silent[a] == nil {
			silent[a] = map[string]bool{}
		}
		silent[a][b] = true
	}
	for id, m := range alive {
		for _, other := range unreached(m) {
			if alive[other] != nil {
				add(id, other)
				add(other, id)
			}
		}
	}
	for len(silent) > 0 {
		worst := slices.MinFunc(slices.Collect(maps.Keys(silent)), func(a, b string) int {
			return cmp.Or(cmp.Compare(len(silent[b]), len(silent[a])), strings.Compare(alive[a].GetName(), alive[b].GetName()))
		})
		var others []string
		for other := range silent[worst] {
			others = append(others, alive[other].GetName())
			if delete(silent[other], worst); len(silent[other]) == 0 {
				delete(silent, other)
			}
		}
		delete(silent, worst)
		slices.Sort(others)
		if len(others) > view.MostNamed {
			others = append(others[:view.MostNamed], "others")
		}
		all = append(all, badLinks{alive[worst], strings.Join(others, ", ")})
	}
	return all
}

// logWarnings logs the warnings that are not in logged yet, if this node leads, and returns the
// current ones.
func (s *Server) logWarnings(ctx context.Context, logged []string) []string {
	if _, err := s.leading(); err != nil {
		return nil
	}
	now := s.warnings(s.members()).Texts()
	for _, w := range now {
		if !slices.Contains(logged, w) {
			s.cfg.Log.WarnContext(ctx, w) //nolint:sloglint // the same text as in `wasmatrix status`
		}
	}
	return now
}

// autoTLSWarnings names the voters that can't order certificates, although other nodes need them.
func (s *Server) autoTLSWarnings() []string {
	if !slices.ContainsFunc(s.FSM.Nodes(), providers.HasAutoTLS) {
		return nil
	}
	var names []string
	for _, id := range s.Cluster.Voters() {
		if n, ok := s.FSM.Node(id); ok && !view.Gone(n) && !providers.HasAutoTLS(n) {
			names = append(names, n.GetName())
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("certificates for HTTPS may not be obtained or renewed, because voters run without --ingress-acme: "+
		"set it on %s", strings.Join(names, ", "))}
}
