package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// founder founds the cluster, on the one node that has this task.
type founder struct {
	cfg      Config
	fsm      *raftfsm.FSM
	changes  *changes
	id       *idKeeper
	roster   *roster
	seats    *seatKeeper
	overview *overview
}

// run creates the cluster if that is this node's task, and gives it an id.
//
// With identities, the node that created the cluster's authority founds it. Otherwise, a node
// without --join, --bootstrap-expect and state founds alone. With --bootstrap-expect N, the lowest
// id of the first N unfounded nodes that see each other founds alone and adds the others. If they
// founded it together, two nodes that see different peers could create two clusters.
func (f *founder) run(ctx context.Context) error {
	for {
		changed := f.changes.next()
		switch {
		case f.id.isFounded(), f.cfg.Identity != nil && !f.cfg.Founder:
		case f.cfg.Founder, f.cfg.BootstrapExpect == 0 && len(f.cfg.Join) == 0, f.isFirstOf(f.cfg.BootstrapExpect):
			if err := f.bootstrap(); err != nil {
				return err
			}
		}
		if err := f.nameCluster(ctx); err != nil {
			f.cfg.Log.WarnContext(ctx, "could not give the cluster an id yet; retrying", "err", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// isFirstOf reports whether this node founds the cluster for n nodes that see each other.
func (f *founder) isFirstOf(n int) bool {
	if n == 0 {
		return false
	}
	var ids []string
	for id, m := range f.roster.all() {
		switch {
		case m.State != stateAlive:
		case !m.meta.GetUnfounded(): // the cluster already exists and will add this node
			return false
		case int(m.meta.GetBootstrapExpect()) == n:
			ids = append(ids, id)
		}
	}
	return len(ids) >= n && slices.Min(ids) == f.cfg.NodeID
}

func (f *founder) bootstrap() error {
	err := f.seats.raft().BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		ID: raft.ServerID(f.cfg.NodeID), Address: raft.ServerAddress(f.cfg.rpcAddr()), Suffrage: raft.Voter,
	}}}).Error()
	if err != nil {
		return fmt.Errorf("found the cluster: %w", err)
	}
	f.id.markFounded()
	f.cfg.Log.Info("founded a cluster")
	return nil
}

// nameCluster writes the cluster's id if this node leads and the log has none. The name is written
// first, because the id marks the founding as complete.
func (f *founder) nameCluster(ctx context.Context) error {
	if f.fsm.ClusterID() != "" || !f.overview.leadership().Self {
		return nil
	}
	if err := f.seats.barrier(ctx); err != nil || f.fsm.ClusterID() != "" {
		return err
	}
	id := f.id.get() // known from before if the log was lost
	if id == "" {
		id = uuid.NewString()
	}
	if name := f.cfg.ClusterName; name != "" && name != raftfsm.DefaultClusterName {
		if err := f.seats.apply(ctx, raftfsm.PutSetting(raftfsm.SettingClusterName, name)); err != nil {
			return err
		}
	}
	return f.seats.apply(ctx, &pb.Command{Op: &pb.Command_FoundCluster{FoundCluster: &pb.FoundCluster{ClusterId: id}}})
}
