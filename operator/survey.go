package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// survey is the information about all nodes that the decision about a new quorum is based on. It
// consists of plain values, so that the decision is a pure function.
type survey struct {
	Self      string // this node's id
	ClusterID string
	Members   []cluster.Member         // as seen by gossip
	States    map[string]*pb.RaftState // reported by the nodes that answered, by node id
	Silent    map[string]error         // errors of live nodes that did not answer, by name
	Names     map[string]string        // names of all nodes in the metadata, by id
}

// plan describes a new quorum that may be founded.
type plan struct {
	GivenUp   []string // ids of the old voters that are gone
	Survivors []string // names of the live nodes
	LastIndex uint64
}

// judge returns what founding a new quorum on this node would do, or an error if that isn't allowed
// here or now.
func (s survey) judge(force bool) (plan, error) {
	for _, id := range slices.Sorted(maps.Keys(s.States)) {
		if st := s.States[id]; st.GetLeads() {
			return plan{}, refuse("node %s leads the cluster in term %d, so there is nothing to recover; "+
				"dead voters are replaced automatically, or removed with wasmatrix operator raft remove",
				st.GetNodeName(), st.GetTerm())
		}
	}
	if s.ClusterID == "" {
		return plan{}, refuse("node %s has not joined a cluster yet: start it with --join", s.name(s.Self))
	}
	self := s.States[s.Self]
	best, voters := s.best(), s.voters()
	if best.GetQuorumGeneration() > self.GetQuorumGeneration() {
		return plan{}, refuse("node %s belongs to a newer quorum (generation %d): "+
			"wait until node %s joins it, or recover on node %s",
			best.GetNodeName(), best.GetQuorumGeneration(), self.GetNodeName(), best.GetNodeName())
	}
	alive := map[string]bool{}
	var p plan
	for _, m := range s.Members {
		if m.State == "alive" {
			alive[m.NodeID] = true
			p.Survivors = append(p.Survivors, m.Name)
		}
	}
	slices.Sort(p.Survivors)
	var living []string
	for _, id := range voters {
		switch st := s.States[id]; {
		case !alive[id]:
			p.GivenUp = append(p.GivenUp, id)
		case len(st.GetCopies()) > 0 && st.GetCopies()[0].GetAbstains():
		case st == nil || slices.Contains(st.GetVoterIds(), id): // otherwise it knows a newer configuration without itself
			living = append(living, s.name(id))
		}
	}
	for _, m := range s.Members { // voters that are newer than the configuration used here
		if m.Voter && !alive[m.NodeID] && !slices.Contains(p.GivenUp, m.NodeID) && m.State != "left" {
			p.GivenUp = append(p.GivenUp, m.NodeID)
		}
	}
	slices.Sort(living)
	p.LastIndex = self.GetLastIndex()
	switch {
	case len(voters) > 0 && len(living) >= len(voters)/2+1:
		return plan{}, refuse("%d of %d voters are alive (%s) and can elect a leader within seconds; "+
			"if they don't, stop the broken ones and try again", len(living), len(voters), strings.Join(living, ", "))
	case force:
	case newer(best, self):
		return plan{}, refuse("node %s has newer entries than %s: its log ends at %d in term %d, this one's at %d in term %d; "+
			"recover on that node with --addr, or lose these entries with --force",
			best.GetNodeName(), self.GetNodeName(), best.GetLastIndex(), best.GetLastTerm(),
			self.GetLastIndex(), self.GetLastTerm())
	default:
		if err := s.allAnswered(); err != nil {
			return plan{}, err
		}
	}
	return p, nil
}

func refuse(format string, args ...any) error { return rpc.Errorf(rpc.InvalidRequest, format, args...) }

// newer reports whether a's log is ahead of b's.
func newer(a, b *pb.RaftState) bool {
	return cmp.Or(
		cmp.Compare(a.GetQuorumGeneration(), b.GetQuorumGeneration()),
		cmp.Compare(a.GetLastTerm(), b.GetLastTerm()),
		cmp.Compare(a.GetLastIndex(), b.GetLastIndex()),
	) > 0
}

// best returns the state of the node with the newest log. If several are equal, this node wins.
func (s survey) best() *pb.RaftState {
	best := s.States[s.Self]
	for _, id := range slices.Sorted(maps.Keys(s.States)) {
		if newer(s.States[id], best) {
			best = s.States[id]
		}
	}
	return best
}

// voters returns the ids of the voters from the node with the newest log. If no node has a
// configuration, it returns those that last claimed a vote in gossip.
func (s survey) voters() []string {
	if ids := s.best().GetVoterIds(); len(ids) > 0 {
		return ids
	}
	var ids []string
	for _, m := range s.Members {
		if m.Voter {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}

// name returns a node's name, or part of its id if the name is not known.
func (s survey) name(id string) string {
	for _, m := range s.Members {
		if m.NodeID == id {
			return m.Name
		}
	}
	return cmp.Or(s.Names[id], fmt.Sprintf("%.8s…", id))
}
