package operator

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// yieldFor is how long after a bootstrap a restore can take its place.
	yieldFor = 24 * time.Hour
	// copyLook is how often the node of a bootstrap checks whether it still has its snapshot.
	copyLook = 100 * time.Millisecond
)

// yields reports whether the restore of a snapshot takes the place of a bootstrap, and so replaces
// what nobody has changed since. Only the first restore does, and its repetitions.
func yields(b *pb.Bootstrap, takenAt *timestamppb.Timestamp) bool {
	return b != nil && time.Since(b.GetChangedAt().AsTime()) < yieldFor &&
		(b.GetFollowedBy() == nil || proto.Equal(b.GetFollowedBy(), takenAt))
}

// TrackBootstrap implements the RPC. Phases only advance, so a request may come twice.
func (s *Service) TrackBootstrap(ctx context.Context, req *pb.TrackBootstrapRequest) (*pb.TrackBootstrapResponse, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	s.restoring.Lock()
	defer s.restoring.Unlock()
	if err := s.cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	b := s.fsm.Bootstrap()
	if b != nil && req.GetPhase() > b.GetPhase() {
		b.Phase, b.ChangedAt = req.GetPhase(), timestamppb.Now()
		b.Fingerprints = append(b.Fingerprints, req.GetFingerprints()...)
		if req.GetIncomplete() {
			b.FollowedBy = b.GetTakenAt()
		}
		cmd, err := raftfsm.PutBootstrap(b)
		if err == nil {
			err = s.cluster.Apply(ctx, cmd)
		}
		if err != nil {
			return nil, err
		}
	}
	if b != nil && !yields(b, req.GetTakenAt()) {
		b.Fingerprints = nil
	}
	resp := &pb.TrackBootstrapResponse{Bootstrap: b}
	if err := s.Restoring(); err != nil {
		resp.Busy = rpc.FromError(err).Message
	}
	return resp, nil
}

// Restoring returns an error while a node works on a bootstrap. Callers repeat their requests then.
func (s *Service) Restoring() error {
	name, working := s.cfg.NodeName, s.cfg.Bootstrapping()
	b := s.fsm.Bootstrap()
	if b != nil && b.GetNodeId() != s.cfg.NodeID {
		m := s.byID()[b.GetNodeId()]
		name, working = m.Name, m.State == "alive" || m.State == "suspect"
	}
	if !working || b.GetPhase() == pb.Bootstrap_PHASE_ENDED {
		return nil
	}
	return rpc.Errorf(rpc.NoLeader, "node %s is still restoring the snapshot of --bootstrap-from; its log says how far it is", name)
}

// BootstrapFailed records why an attempt to restore this node's snapshot has failed.
func (s *Service) BootstrapFailed(why error) { s.bootstrapFailure.Store(&why) }

// bootstrapStuck returns an error from such a failure on, until the snapshot is restored or
// deleted.
func (s *Service) bootstrapStuck() error {
	if why := s.bootstrapFailure.Load(); why != nil && s.cfg.Bootstrapping() {
		return rpc.Errorf(rpc.NoLeader, "node %s has failed to restore its snapshot, and tries again: %s", s.cfg.NodeName,
			(*why).Error())
	}
	return nil
}

// bootstrapAfter returns the state of the bootstrap after a restore. A restore by an operator ends
// a bootstrap whose node is down, so that the node doesn't restore anything when it returns.
func (s *Service) bootstrapAfter(req *pb.RestoreSnapshotRequest) (*pb.Bootstrap, error) {
	takenAt := req.GetSnapshot().GetTakenAt()
	if b := req.GetBootstrap(); b != nil {
		return &pb.Bootstrap{
			Phase: pb.Bootstrap_PHASE_DATA, NodeId: b.GetNodeId(), BackupId: b.GetBackupId(), TakenAt: takenAt,
			ChangedAt: timestamppb.Now(),
		}, nil
	}
	b := s.fsm.Bootstrap()
	if yields(b, takenAt) {
		b.FollowedBy = takenAt
	}
	if b != nil {
		b.Phase = pb.Bootstrap_PHASE_ENDED
	}
	return b, s.Restoring()
}

// endBootstrap ends this node's bootstrap when its snapshot is gone: because it is restored, or
// because an operator has deleted it, maybe while the node was off.
func (s *Service) endBootstrap(ctx context.Context) {
	for ctx.Err() == nil {
		var again <-chan time.Time
		changed := s.fsm.Changed()
		if b := s.fsm.Bootstrap(); b != nil {
			if b.GetNodeId() != s.cfg.NodeID || b.GetPhase() == pb.Bootstrap_PHASE_ENDED {
				return
			}
			if again = time.After(copyLook); !s.cfg.Bootstrapping() {
				if err := s.reportEnd(ctx); err != nil {
					s.cfg.Log.DebugContext(ctx, "could not record that the restore has ended; retrying", "err", err)
				}
			}
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (s *Service) reportEnd(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req := &pb.TrackBootstrapRequest{Phase: pb.Bootstrap_PHASE_ENDED}
	leader := s.cluster.Leadership()
	if leader.Self || leader.NodeID == "" {
		_, err := s.TrackBootstrap(ctx, req)
		return err
	}
	client := s.client(leader.NodeID, leader.Addr)
	_, err := client.TrackBootstrap(ctx, req)
	return err
}
