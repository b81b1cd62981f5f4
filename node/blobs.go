package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/operator/blobstorage"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/provider"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
)

// openBlobs creates the engine of the replicated blobs.
func (n *node) openBlobs() (err error) {
	b := blobHolders{n.cluster, n.fsm}
	room := func(bytes int64) error {
		err := n.budget.ForBlobs(bytes)
		if err != nil && n.cfg.snapshotCopy().exists() { // rows may have come after the blobs, and filled the disk further
			return n.budget.ForRecovery(bytes)
		}
		switch {
		case err == nil:
			return nil
		case n.blobs.InS3():
			return fmt.Errorf("%w; `wasmatrix blob status` shows whether S3 takes the contents", err)
		}
		return fmt.Errorf("%w, or move the contents to S3 with `wasmatrix blob move`", err)
	}
	n.blobs, err = blobreplica.New(blobreplica.Config{
		NodeID: n.id, Dir: filepath.Join(n.cfg.DataDir, "blobs"), Keys: n.replicas, Peers: n.peers,
		Node: b.describe, Candidates: b.candidates, Room: room, Spare: n.budget.Spare(disk.Blobs), Previews: n.previews,
		Wish: n.wantedLocation, Connect: blobstorage.NewLocations(n.fsm).Connect, HistoryLimit: n.historyLimitInS3,
		Cache: n.budget.Spare(disk.Cache), Fits: n.budget.FitsBlobs, Event: n.damageEvent, Log: n.cfg.Log,
		Restoring: func(app string) bool { return release.History(n.fsm.Releases(app)).Paused() },
	})
	if err != nil {
		return err
	}
	n.contents = blobstorage.New(blobstorage.Config{
		NodeName: n.cfg.NodeName, Cluster: n.cluster, Metadata: n.fsm, Engine: n.blobs, Filling: n.budget.Filling, Log: n.cfg.Log,
		Found: func(ctx context.Context, providerType string) error {
			return n.control.FoundReplicas(ctx, providerType)
		},
		Event: func(e *pb.Event) { n.agent.RecordEvent(e) },
	})
	return errors.Join(n.metrics.Register(n.blobs), n.metrics.Register(n.contents))
}

// wantedLocation returns where the contents belong. That is unknown while the node replays the
// metadata, which may have earlier choices.
func (n *node) wantedLocation() (location string, known bool) {
	state := n.cluster.RaftState()
	known = n.fsm.ClusterID() != "" && state.CommitIndex > 0 && state.AppliedIndex >= state.CommitIndex
	return n.fsm.BlobStorage().GetWanted(), known
}

// historyLimitInS3 returns the limit for deleted contents, or 0. A restore has none, because what
// it replaces must not displace what it still needs.
func (n *node) historyLimitInS3() int64 {
	if _, known := n.wantedLocation(); !known || n.budget.Restoring.Load() {
		return 0
	}
	return n.fsm.BlobStorage().GetHistoryLimitBytes()
}

// undoableBlobs returns how many bytes of deleted blobs the history keeps of one change.
func (n *node) undoableBlobs() int64 {
	if n.blobs.InS3() {
		return cmp.Or(n.fsm.BlobStorage().GetHistoryLimitBytes(), math.MaxInt64)
	}
	return n.budget.Undoable()
}

// volumeRoom returns how many more bytes of volumes the cluster can store. With S3, a blob waits
// until uploads have made room. If it is refused all the same, its content becomes rows.
func (n *node) volumeRoom() (forRows, forBlobs int64) {
	if forRows, forBlobs = n.disks().volumeRoom(); n.blobs.InS3() {
		forBlobs = forRows
	}
	return forRows, forBlobs
}

// blobHolders tells that engine about the nodes.
type blobHolders struct {
	cluster *cluster.Cluster
	fsm     *raftfsm.FSM
}

func (b blobHolders) describe(id string) blobreplica.Node {
	n := blobreplica.Node{ID: id, Name: id}
	if registered, ok := b.fsm.Node(id); ok {
		n.Name = registered.GetName()
	}
	if m, ok := b.cluster.Member(id); ok {
		n.Name, n.Addr, n.Alive, n.BadDisk, n.Aside = m.Name, m.RPCAddr, m.State == "alive", m.BadDisk, m.Aside != nil
	}
	return n
}

func (b blobHolders) candidates() (ids []string) {
	for _, m := range b.cluster.Members() {
		if m.State == "alive" && !m.AgentOnly {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}

// blobsForGuests implements [provider.ReplicatedBlobs].
func (n *node) blobsForGuests(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs {
	if !n.identity.MayVote() {
		return nil
	}
	return n.blobs.Store(providerID, quota, timeout)
}

// blobs adapts the replicated blobs and the providers to the data service.
type blobs struct {
	engine    *blobreplica.Engine
	providers *provider.Host
}

// Replicated implements [data.Blobs].
func (b blobs) Replicated(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs {
	return b.engine.Store(providerID, quota, timeout)
}

// OfGuest implements [data.Blobs].
func (b blobs) OfGuest(ctx context.Context, caller *pb.CapabilityCaller) (capability.Blobs, error) {
	return b.providers.BlobsOf(ctx, caller)
}

// Buckets implements [data.Blobs].
func (b blobs) Buckets(ctx context.Context) ([]*pb.BlobBucket, error) {
	all, err := b.engine.Buckets(ctx)
	for _, bucket := range all {
		if settings, ok := b.providers.Settings(bucket.GetProviderId()); ok &&
			!capability.IsVolume(bucket.GetProviderId(), bucket.GetName()) {
			bucket.QuotaBytes = min(settings.Quota.Bucket, settings.Quota.Provider)
		}
	}
	return all, err
}
