package operator

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// snapshotVersion is the version of pb.Snapshot that this binary writes and reads.
const snapshotVersion = 1

// snapshot returns this node's metadata. The index is read first, so the metadata may be newer than
// the index, but never older.
func (s *Service) snapshot() *pb.Snapshot {
	st := s.cluster.RaftState()
	m := s.fsm.Backup()
	return &pb.Snapshot{
		Version: snapshotVersion, ClusterId: m.GetClusterId(), Index: st.AppliedIndex, Term: st.Term,
		TakenAt: timestamppb.Now(), TakenBy: s.cfg.NodeName, BinaryVersion: s.cfg.Version, Metadata: m,
	}
}

// RestoreSnapshot implements the RPC.
//
// It appends a normal log entry instead of replacing Raft's state. Every voter merges the saved
// metadata into the state at that entry, so a node that is declared lost in the meantime stays
// lost.
func (s *Service) RestoreSnapshot(ctx context.Context, req *pb.RestoreSnapshotRequest) (*pb.RestoreSnapshotResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	saved := proto.CloneOf(req.GetSnapshot().GetMetadata())
	ours := s.cluster.ClusterID()
	switch theirs := saved.GetClusterId(); {
	case saved == nil || req.GetSnapshot().GetVersion() != snapshotVersion:
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"the snapshot has format version %d, but node %s (wasmatrix %s) reads version %d: use wasmatrix %s, which wrote it",
			req.GetSnapshot().GetVersion(), s.cfg.NodeName, s.cfg.Version, snapshotVersion, req.GetSnapshot().GetBinaryVersion())
	case theirs != ours && !req.GetForce() && !sameAuthority(s.fsm.Security(), saved.GetSecurity()):
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"the snapshot belongs to cluster %s, but this is cluster %s: --force restores it here anyway", theirs, ours)
	}
	if saved.GetClusterId() != ours {
		// They will never be seen here, so the cluster must not wait for them, for example to be
		// upgraded.
		for _, n := range saved.GetNodes() {
			n.State = pb.NodeState_NODE_STATE_LEFT
		}
	}
	saved.ClusterId = ours
	if s.cfg.Access == nil {
		saved.Security = nil
	}
	s.restoring.Lock()
	defer s.restoring.Unlock()
	if err := s.cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	if req.GetBootstrap() != nil && s.fsm.Bootstrap() != nil {
		return &pb.RestoreSnapshotResponse{}, nil
	}
	bootstrap, err := s.bootstrapAfter(req)
	if err != nil {
		return nil, err
	}
	now := s.fsm.Metadata()
	if b := s.fsm.Bootstrap(); yields(b, req.GetSnapshot().GetTakenAt()) {
		raftfsm.YieldSecrets(now, saved, b.GetTakenAt().AsTime())
	}
	raftfsm.KeepCurrent(now, saved)
	separateVolumes(now, saved, req.GetSnapshot().GetMetadata().GetClusterId() != ours)
	settings := len(saved.GetSettings())
	if err := raftfsm.SetBootstrap(saved, bootstrap); err != nil {
		return nil, err
	}
	if (req.GetBootstrap() != nil || req.GetSnapshot().GetMetadata().GetClusterId() != ours) && s.fsm.BackupSettings() == nil {
		proto.Merge(saved, &pb.Metadata{Settings: map[string]string{raftfsm.SettingBackupMissed: "true"}})
	}
	merged, err := raftfsm.Merge(s.fsm.Metadata(), saved)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "restore the snapshot: %w", err)
	}
	restore := &pb.Command{Op: &pb.Command_RestoreMetadata{RestoreMetadata: &pb.RestoreMetadata{Metadata: saved}}}
	if err := s.cluster.Apply(ctx, restore); err != nil {
		return nil, fmt.Errorf("restore the snapshot: %w", err)
	}
	s.cfg.Log.WarnContext(ctx, "an operator restored a snapshot",
		"taken_by", req.GetSnapshot().GetTakenBy(), "taken_at", req.GetSnapshot().GetTakenAt().AsTime(),
		"index", req.GetSnapshot().GetIndex(), "added", merged.Added, "raised", merged.Raised)
	return &pb.RestoreSnapshotResponse{
		Added: merged.Added, Raised: merged.Raised,
		Providers: uint32(len(saved.GetProviders())), Settings: uint32(settings),
		Notes: invalidTokens(merged.Metadata.GetSecurity(), saved.GetSecurity()),
	}, nil
}

// sameAuthority reports whether a snapshot is from this cluster, or from one that it succeeds.
func sameAuthority(now, saved *pb.Security) bool {
	return now != nil && bytes.Equal(now.GetAuthorityCertificate(), saved.GetAuthorityCertificate())
}

// invalidTokens returns a note if the snapshot has users whose tokens don't work here. A token
// belongs to the authority of its cluster, by which clients recognize the nodes.
func invalidTokens(now, saved *pb.Security) []string {
	if len(saved.GetUsers()) == 0 || sameAuthority(now, saved) {
		return nil
	}
	var names []string
	for _, u := range saved.GetUsers() {
		names = append(names, u.GetName())
	}
	return []string{fmt.Sprintf("the tokens of %s belong to the other cluster and don't work here: "+
		"create new ones with `wasmatrix token create`, or create this cluster again with `wasmatrix agent --bootstrap-from FILE`",
		strings.Join(names, ", "))}
}
