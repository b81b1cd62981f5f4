package controlplane

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// CopyHolder returns the node that answers queries while there is no leader: this one if it votes,
// otherwise any voter. If no voter can be reached, this node asks the agents. ok is false while an
// election may be in progress, and before this node has joined a cluster.
func (s *Server) CopyHolder() (nodeID, addr string, self, ok bool) {
	without, over := s.Vacancy.Leaderless()
	if over == nil || s.Cluster.ClusterID() == "" {
		return "", "", false, false
	}
	if holders := s.Vacancy.CopyHolders(); len(holders) > 0 && !s.Votes() {
		m := holders[rand.IntN(len(holders))] //nolint:gosec // so that a retry may reach another one
		return m.NodeID, m.RPCAddr, false, true
	}
	return s.cfg.NodeID, s.cfg.RPCAddr, true, without >= view.ElectionMost
}

// NoLeader returns the error for a call that needs the leader while there is none.
func (s *Server) NoLeader() error {
	if without, _ := s.Vacancy.Leaderless(); without < view.ElectionMost || s.Cluster.ClusterID() == "" {
		return rpc.Errorf(rpc.NoLeader, "no leader is known; if that lasts, run wasmatrix operator raft ls")
	}
	reason, advice := s.Vacancy.WhyLeaderless()
	return rpc.Errorf(rpc.NoLeader, "no leader is known, because %s; %s", reason, advice)
}

// Missing names the voters of a Raft group without a leader that can't be reached, and says what to
// do. It returns "" if there are none.
func (s *Server) Missing(voters []string) string {
	var silent []string
	for _, id := range voters {
		if m, _ := s.Member(id); !view.Reachable(m) {
			n, _ := s.FSM.Node(id)
			silent = append(silent, cmp.Or(m.Name, n.GetName(), id))
		}
	}
	slices.Sort(silent)
	switch {
	case len(silent) == 0:
		return ""
	case len(voters)-len(silent) > len(voters)/2:
		return strings.Join(silent, " and ") + " can't be reached, and the other voters have not elected one; " +
			"if that lasts, run wasmatrix status"
	}
	reason, advice := view.ExplainVacancy(len(voters), silent, s.cfg.NodeName)
	return reason + "; " + advice
}
