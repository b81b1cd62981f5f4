package controlplane

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// groupSettings has the settings that record the founding of a Raft group, by the type of the
// providers whose data it replicates.
var groupSettings = map[string]string{capability.TypeKV: raftfsm.SettingReplicas, capability.TypeSQL: raftfsm.SettingDatabases}

// keepReplicas recreates the Raft groups of the replicated keys and databases after operator
// recover founded a new quorum, unless it has chosen a copy for them. Like that quorum, the new
// groups drop the previous voters. It reports whether that is done.
func (s *Server) keepReplicas(l *lead) bool {
	for _, setting := range groupSettings {
		group := s.group(setting)
		if group != nil && group.GetGeneration() <= s.cluster.Quorum().Generation && s.putGroup(l.ctx, setting) != nil {
			return false
		}
	}
	return true
}

// foundReplicasFor creates the Raft groups that grants need. Clusters that don't use one need not
// run it.
func (s *Server) foundReplicasFor(ctx context.Context, l *lead, grants []*pb.Grant) error {
	for _, g := range grants {
		if p, ok := s.fsm.Provider(g.GetCapabilityId()); ok && replicates(p) {
			if err := s.foundGroup(ctx, l, groupSettings[p.GetProviderType()]); err != nil {
				return fmt.Errorf("create the Raft group of provider %s: %w", p.GetProviderId(), err)
			}
		}
	}
	return nil
}

// foundGroup creates a Raft group unless it exists.
func (s *Server) foundGroup(ctx context.Context, l *lead, setting string) error {
	if s.group(setting) != nil {
		return nil
	}
	if err := s.putGroup(ctx, setting); err != nil {
		return err
	}
	s.sendTable(ctx, l, nil)
	return nil
}

func (s *Server) putGroup(ctx context.Context, setting string) error {
	return s.putSetting(ctx, setting, raftfsm.FoundingValue(s.cluster.Quorum().Generation+1, s.cfg.NodeID))
}

// replicas returns the Raft group of the replicated keys, or nil if there is none yet.
func (s *Server) replicas() *pb.ReplicaGroup { return s.group(raftfsm.SettingReplicas) }

// group returns the Raft group of a setting, or nil if there is none yet.
func (s *Server) group(setting string) *pb.ReplicaGroup {
	generation, founder, ok := s.fsm.Founding(setting)
	if !ok {
		return nil
	}
	places := func(ids []string) (all []*pb.ProviderPlace) {
		for _, id := range slices.Sorted(slices.Values(ids)) {
			m, _ := s.member(id)
			all = append(all, &pb.ProviderPlace{NodeId: id, RpcAddr: m.RPCAddr})
		}
		return all
	}
	return &pb.ReplicaGroup{
		Generation: generation, FounderId: founder, Voters: places(s.cluster.Voters()), Standbys: places(s.cfg.Standbys()),
	}
}
