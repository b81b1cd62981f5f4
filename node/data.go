package node

import (
	"context"
	"io"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/operator/data"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// dataService returns the service through which people reach keys and databases.
func (n *node) dataService() *data.Service {
	cfg := data.Config{
		NodeName: n.cfg.NodeName, DataDir: n.cfg.DataDir, Cluster: n.cluster, Control: n.control, Keys: keys{n.replicas},
		Databases: databases{n.databases}, Blobs: blobs{n.blobs, n.providers}, Providers: n.providers, Peers: n.peers,
		Log: n.cfg.Log, Queues: n.providers.Queues(), Settings: n.providers.Settings, ActiveRestore: n.fsm.ActiveRestore,
		History: data.History{
			View: n.replicas.View, Link: n.blobs.Link, Content: n.blobs.OpenContent, Fits: n.fitsQuota, Undoable: n.undoableBlobs,
			EachLost: n.blobs.EachLost, Repair: n.blobs.Repair, OfDatabases: n.databases.Reach, OfContents: n.blobs.Shortened,
		},
	}
	if n.access != nil {
		cfg.Audit = n.audit.Record
	}
	return data.New(cfg)
}

func (n *node) dataLeader(group capability.Group) (nodeID string) {
	if group == capability.KeysGroup {
		nodeID, _ = n.replicas.Leader()
	} else {
		nodeID, _ = n.databases.Leader()
	}
	return nodeID
}

func (n *node) fitsQuota(provider string, more int64) error {
	settings, ok := n.providers.Settings(strings.TrimPrefix(provider, capability.BlobNames))
	if !ok { // nobody can use it
		return nil
	}
	used, _ := n.replicas.Store(provider, settings.Quota).Used("")
	return capability.Quota{Provider: settings.Quota.Provider, Bucket: math.MaxInt64}.Check(provider, "", used, 0, more)
}

// databases adapts the Raft group of the databases to that service.
type databases struct{ *sqlreplica.Group }

// List implements [data.Databases].
func (d databases) List(
	ctx context.Context, deleted bool, keep data.Filter, page func(total int) (from, to int),
) (some []*pb.Database, total int, err error) {
	choose := d.Select
	if deleted {
		choose = d.SelectDeleted
	}
	found, err := choose(ctx, func(i *sqlreplica.Info) bool { return keep(i.Provider, i.Name, uint64(i.Size), len(i.Slow) > 0) })
	from, to := page(len(found))
	for _, info := range found[from:to] {
		one := &pb.Database{
			ProviderId: info.Provider, Name: info.Name, Owner: info.Owner, SizeBytes: uint64(info.Size), Transactions: info.Transactions,
			HistorySince: timestamppb.New(info.Since), UndoableBytes: uint64(info.Undoable),
		}
		if deleted {
			one.DeletedAt = timestamppb.New(info.Deleted)
		}
		for _, slow := range info.Slow {
			one.SlowStatements = append(one.SlowStatements, &pb.SlowStatement{
				Text: slow.Text, Took: durationpb.New(slow.Took), At: timestamppb.New(slow.At),
			})
		}
		some = append(some, one)
	}
	return some, len(found), err
}

// Time implements [data.Databases].
func (d databases) Time() time.Time { return d.Now() }

// Load implements [data.Databases].
func (d databases) Load(
	ctx context.Context, first *pb.LoadDatabaseRequest, from io.Reader, quota int64,
) (*pb.LoadDatabaseResponse, error) {
	r := sqlreplica.Replacement{Keep: !first.GetReplace(), Owner: first.GetOwner(), HoldJobs: true}
	copy(r.ID[:], first.GetCallId())
	if whole := int64(first.GetWholeBytes()); whole != 0 {
		done, err := d.LoadPart(ctx, r, first.GetProviderId(), first.GetDatabase(), from, int64(first.GetPartAt()), whole)
		return &pb.LoadDatabaseResponse{Kept: done.Kept}, err
	}
	done, err := d.LoadFor(ctx, r, first.GetProviderId(), first.GetDatabase(), from, quota)
	return &pb.LoadDatabaseResponse{Kept: done.Kept, UndoAt: undoAt(done.Undo)}, err
}

// Delete implements [data.Databases].
func (d databases) Delete(ctx context.Context, providerID, name string, check func() error) (*pb.DeleteDatabaseResponse, error) {
	undo, err := d.Group.Delete(ctx, providerID, name, check)
	return &pb.DeleteDatabaseResponse{UndoAt: undoAt(undo)}, err
}

// Restore implements [data.Databases].
func (d databases) Restore(
	ctx context.Context, req *pb.RestoreDatabaseRequest, quota int64, check func() error,
) (*pb.RestoreDatabaseResponse, error) {
	r := sqlreplica.Restore{
		Provider: req.GetProviderId(), Name: req.GetDatabase(), At: req.GetAt().AsTime(), Target: req.GetTarget(), Quota: quota,
	}
	r.Keep, r.Owner, r.App, r.Check = !req.GetReplace(), req.GetOwner(), req.GetApp(), check
	r.HoldJobs = !req.GetRunJobs()
	copy(r.ID[:], req.GetCallId())
	done, err := d.Group.Restore(ctx, r)
	return &pb.RestoreDatabaseResponse{Kept: done.Kept, SizeBytes: uint64(done.Size), UndoAt: undoAt(done.Undo)}, err
}

func undoAt(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// damageEvent records that this node has found or healed damage.
func (n *node) damageEvent(kind string, details map[string]string) {
	n.agent.RecordEvent(&pb.Event{Type: kind, NodeId: n.id, Name: n.cfg.NodeName, Details: details})
}
