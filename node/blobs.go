package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	blobreplica "github.com/wasmatrix/wasmatrix/capability/blob/replica"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// blobs adapts the replicated blobs and the providers to each other, and to the data service.
type blobs struct{ node *node }

// open creates the engine of the replicated blobs.
func (b blobs) open() (err error) {
	n := b.node
	n.blobs, err = blobreplica.New(blobreplica.Config{
		NodeID: n.id, Dir: filepath.Join(n.cfg.DataDir, "blobs"), Keys: n.replicas, Peers: n.peers,
		Node: b.describe, Candidates: b.candidates, Room: b.room, Event: n.damageEvent, Log: n.cfg.Log,
	})
	if err != nil {
		return err
	}
	return n.metrics.Register(n.blobs)
}

func (b blobs) describe(id string) blobreplica.Node {
	n := blobreplica.Node{ID: id, Name: id}
	if registered, ok := b.node.fsm.Node(id); ok {
		n.Name, n.Outdated = registered.GetName(), !slices.Contains(registered.GetCapabilities(), capability.TypeBlob)
	}
	if m, ok := b.node.cluster.Member(id); ok {
		n.Name, n.Addr, n.Alive = m.Name, m.RPCAddr, m.State == "alive"
	}
	return n
}

func (b blobs) candidates() (ids []string) {
	for _, m := range b.node.cluster.Members() {
		if m.State == "alive" && !m.AgentOnly {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}

// room returns an error unless the disk has room for more blobs. They leave twice the reserve, so
// keys and rows can still be written when blobs can't.
func (b blobs) room(bytes int64) error {
	free, size := diskSpace(b.node.cfg.DataDir)
	if reserve := 2 * diskReserve(size); size > 0 && free < reserve+uint64(max(bytes, 0)) {
		return fmt.Errorf("its disk has %s free, and blobs must leave %s; delete blobs, or enlarge the disk",
			humanize.IBytes(free), humanize.IBytes(reserve))
	}
	return nil
}

// forGuests implements [provider.ReplicatedBlobs].
func (b blobs) forGuests(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs {
	if !b.node.identity.MayVote() {
		return nil
	}
	return b.Replicated(providerID, quota, timeout)
}

// Replicated implements [data.Blobs].
func (b blobs) Replicated(providerID string, quota capability.Quota, timeout time.Duration) capability.Blobs {
	return b.node.blobs.Store(providerID, quota, timeout)
}

// OfGuest implements [data.Blobs].
func (b blobs) OfGuest(ctx context.Context, caller *pb.CapabilityCaller) (capability.Blobs, error) {
	return b.node.providers.BlobsOf(ctx, caller)
}

// Buckets implements [data.Blobs].
func (b blobs) Buckets(ctx context.Context) ([]*pb.BlobBucket, error) {
	all, err := b.node.blobs.Buckets(ctx)
	for _, bucket := range all {
		if settings, ok := b.node.providers.Settings(bucket.GetProviderId()); ok {
			bucket.QuotaBytes = min(settings.Quota.Bucket, settings.Quota.Provider)
		}
	}
	return all, err
}
