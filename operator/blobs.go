package operator

import (
	"context"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Blobs is this node's copy of the contents of blobs. They are no Raft group; their names are among
// the keys.
type Blobs interface {
	// Used reports whether the cluster has blobs, or has had some lately.
	Used() bool
	// Ready returns an error until this voter has fetched the contents that it has missed.
	Ready() error
	// Verify reads all contents, and returns the blobs that are damaged or were healed.
	Verify(context.Context, damage.Pace) ([]damage.Finding, error)
	// Warnings returns what an operator should do.
	Warnings() []string
	// Gather returns when all live voters have the contents that any node has.
	Gather(context.Context) error
	// Complete returns an error unless this node has all contents, also those of some former voters.
	Complete(ctx context.Context, formerIDs ...string) error
	// Leftover reports whether this node has contents although it should have none.
	Leftover() (bool, error)
	// Release deletes them if confirm succeeds.
	Release(ctx context.Context, confirm func() error) error
}

func (s *Service) hasBlobs() bool { return s.cfg.Blobs != nil && s.cfg.Blobs.Used() }

func (s *Service) verifyBlobs(ctx context.Context, pace damage.Pace) []*pb.VerifiedCopy {
	if !s.hasBlobs() || pace == damage.Background && s.cfg.Keys.Copy().GetLeaderId() == "" {
		return nil
	}
	found, err := s.cfg.Blobs.Verify(ctx, pace)
	result := &pb.VerifiedCopy{Node: s.cfg.NodeName, Group: "blobs", Damage: raftcopy.Describe(found)}
	if err != nil {
		result.Error = err.Error()
	}
	return []*pb.VerifiedCopy{result}
}

func (s *Service) blobsReady() error {
	if !s.hasBlobs() {
		return nil
	}
	if err := s.cfg.Blobs.Ready(); err != nil {
		return rpc.Errorf(rpc.NoLeader, "this voter's copy of the blobs is not current: %w", err)
	}
	return nil
}

func (s *Service) blobWarnings() []string {
	if !s.hasBlobs() {
		return nil
	}
	return s.cfg.Blobs.Warnings()
}

// awaitBlobs waits until the voters no longer need the contents of a node that is being removed.
func (s *Service) awaitBlobs(ctx context.Context, m cluster.Member) error {
	if !s.hasBlobs() {
		return nil
	}
	if err := s.cfg.Blobs.Gather(ctx); err != nil {
		return refuse("node %s is not removed yet, because it may have the only copy of a blob; try again. %s",
			m.Name, rpc.FromError(err).Message)
	}
	return nil
}
