package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	blobreplica "github.com/wasmatrix/wasmatrix/capability/blob/replica"
	"github.com/wasmatrix/wasmatrix/capability/provider"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// openBlobs creates the engine of the replicated blobs.
func (n *node) openBlobs() (err error) {
	b := blobHolders{n.cluster, n.fsm}
	room := func(bytes int64) error {
		err := n.budget.ForBlobs(bytes)
		if err != nil && n.cfg.snapshotCopy().exists() { // rows may have come after the blobs, and filled the disk further
			return n.budget.ForRecovery(bytes)
		}
		return err
	}
	n.registration.Capabilities = append(n.registration.Capabilities, blobreplica.Feature)
	n.blobs, err = blobreplica.New(blobreplica.Config{
		NodeID: n.id, Dir: filepath.Join(n.cfg.DataDir, "blobs"), Keys: n.replicas, Peers: n.peers,
		Node: b.describe, Candidates: b.candidates, Room: room, Spare: n.budget.Spare(disk.Blobs),
		Event: n.damageEvent, Log: n.cfg.Log,
	})
	if err != nil {
		return err
	}
	return n.metrics.Register(n.blobs)
}

// blobHolders tells that engine about the nodes.
type blobHolders struct {
	cluster *cluster.Cluster
	fsm     *raftfsm.FSM
}

func (b blobHolders) describe(id string) blobreplica.Node {
	n := blobreplica.Node{ID: id, Name: id}
	if registered, ok := b.fsm.Node(id); ok {
		n.Name, n.Outdated = registered.GetName(), !slices.Contains(registered.GetCapabilities(), capability.TypeBlob)
		n.SmallBlobs = slices.Contains(registered.GetCapabilities(), blobreplica.Feature)
	}
	if m, ok := b.cluster.Member(id); ok {
		n.Name, n.Addr, n.Alive = m.Name, m.RPCAddr, m.State == "alive"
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
