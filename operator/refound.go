package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// FoundGroups implements the RPC.
func (s *Service) FoundGroups(ctx context.Context, req *pb.FoundGroupsRequest) (*pb.FoundGroupsResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	if !s.refounding.TryLock() {
		return nil, refuse("node %s is already founding groups again; see wasmatrix status", s.cfg.NodeName)
	}
	defer s.refounding.Unlock()
	surveyed, resp := s.survey(ctx), &pb.FoundGroupsResponse{}
	for _, g := range s.groups()[1:] {
		if surveyed.lostQuorum(g) {
			resp.Groups = append(resp.Groups, surveyed.refound(g.Name, g.Generation))
		}
	}
	if len(resp.GetGroups()) > 0 && !req.GetForce() {
		if err := surveyed.allAnswered(); err != nil {
			return nil, err
		}
	}
	if req.GetDryRun() {
		return resp, nil
	}
	for key, value := range foundings(resp.GetGroups()) {
		s.cfg.Log.WarnContext(ctx, "founding a group again on request", "group", key, "founder", value)
		if err := s.cluster.Apply(ctx, raftfsm.PutSetting(key, value)); err != nil {
			return nil, fmt.Errorf("record the new founding: %w", err)
		}
	}
	return resp, nil
}

// foundings returns the settings that record new foundings.
func foundings(groups []*pb.RecoveredGroup) map[string]string {
	settings := map[string]string{}
	for _, g := range groups {
		settings[groupSettings[g.GetGroup()]] = raftfsm.FoundingValue(g.GetGeneration(), g.GetFounderId())
	}
	return settings
}

// lostQuorum reports whether too few voters of a group are left to elect a leader.
func (s survey) lostQuorum(g group) bool {
	voters := []string{g.Founder}
	id, newest := states(s.States).newest(g.Name)
	if states(s.States).copyOf(id, g) != nil && len(newest.GetVoterIds()) > 0 {
		voters = newest.GetVoterIds()
	} else if c := states(s.States).copyOf(g.Founder, g); s.alive(g.Founder) && len(c.GetDamage()) == 0 {
		return false // it is founding the group
	}
	able := 0
	for _, id := range voters {
		c := states(s.States).copyOf(id, g)
		if unknown := len(s.States[id].GetCopies()) == 0; s.alive(id) && unknown || c.GetLastIndex() > 0 && !c.GetAbstains() {
			able++
		}
	}
	return able <= len(voters)/2
}

// refound returns a new founding of a group on its newest copy, with a generation above the given
// one.
func (s survey) refound(name string, generation uint64) *pb.RecoveredGroup {
	founder, newest := states(s.States).newest(name)
	if newest.GetLastIndex() == 0 {
		founder = s.Self
	}
	for _, st := range s.States {
		for _, c := range st.GetCopies() {
			if c.GetGroup() == name {
				generation = max(generation, c.GetGeneration())
			}
		}
	}
	return &pb.RecoveredGroup{
		Group: name, FounderId: founder, FounderName: s.name(founder), LastIndex: newest.GetLastIndex(), Generation: generation + 1,
		Loss: s.loss(name, founder),
	}
}

// loss says what is lost if a group continues with the copy of a node.
func (s survey) loss(name, founder string) string {
	_, kept := states{founder: s.States[founder]}.newest(name)
	committed := uint64(0)
	for _, st := range s.States {
		for _, c := range st.GetCopies() {
			if c.GetGroup() == name && c.GetGeneration() >= kept.GetGeneration() {
				committed = max(committed, c.GetCommittedIndex())
			}
		}
	}
	var lost []string
	for _, id := range kept.GetVoterIds() {
		if _, c := (states{id: s.States[id]}).newest(name); id != founder && (c.GetLastIndex() == 0 || c.GetAbstains()) {
			lost = append(lost, s.name(id))
		}
	}
	slices.Sort(lost)
	switch {
	case kept.GetLastIndex() == 0:
		return "everything, until you restore a snapshot"
	case committed > kept.GetLastIndex():
		return fmt.Sprintf("at least the last %d log entries, which were acknowledged", committed-kept.GetLastIndex())
	case len(lost) == 0:
		return "nothing that is known"
	}
	return fmt.Sprintf("what %s acknowledged and %s didn't get: the last moment's writes, or all since %[2]s lost contact",
		and(lost), s.name(founder))
}

// groups returns new foundings of the groups that a survivor has a copy of, for a new quorum.
func (s survey) groups(quorum uint64) (all []*pb.RecoveredGroup) {
	for _, name := range []string{raftcopy.Keys, raftcopy.Databases} {
		if _, newest := states(s.States).newest(name); newest != nil {
			all = append(all, s.refound(name, quorum))
		}
	}
	return all
}

func (s survey) alive(nodeID string) bool {
	return slices.ContainsFunc(s.Members, func(m cluster.Member) bool { return m.NodeID == nodeID && m.State == "alive" })
}

// allAnswered returns an error if a live node did not report its state.
func (s survey) allAnswered() error {
	if len(s.Silent) == 0 {
		return nil
	}
	name := slices.Sorted(maps.Keys(s.Silent))[0]
	return refuse("node %s is alive but did not report its state (%v), and it may have newer entries; "+
		"stop it, or ignore it with --force", name, s.Silent[name])
}
