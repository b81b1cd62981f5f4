package data

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// History reaches the earlier states of keys, blobs and databases.
type History struct {
	// View and Link are those of [keys.Group] and [blobreplica.Engine].
	View func(context.Context) (*keys.View, error)
	Link func(ctx context.Context, names []keys.Key, dryRun bool) error
	// Content opens the content of a blob with an ETag and a size.
	Content func(context.Context, *pb.BlobInfo) (*blob.Reader, error)
	// EachLost and Repair are those of [blobreplica.Engine].
	EachLost func(context.Context, func(*pb.SavedBlob) error) error
	Repair   func(context.Context, *pb.BlobInfo, io.Reader) error
	// Fits returns an error unless the quota of a provider has room for more bytes.
	Fits func(provider string, more int64) error
	// Undoable returns how many bytes of deleted blobs this node can keep.
	Undoable func() int64
	// OfDatabases returns the reach of their history, and their owners.
	OfDatabases func(context.Context) (history.Reach, map[history.Key]string, error)
	// OfContents is [blobreplica.Engine.Shortened].
	OfContents func() (map[string]time.Time, error)
}

// RestoreBuckets implements the RPC.
func (s *Service) RestoreBuckets(ctx context.Context, req *pb.RestoreBucketsRequest) (*pb.RestoreBucketsResponse, error) {
	if err := cmp.Or(fact.ValidateAppName(req.GetApp()), fact.ValidateAppName(req.GetTarget())); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if req.GetClear() == req.GetAt().IsValid() || req.GetClear() && req.GetApp() != req.GetTarget() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "set either a valid time, or clear with the app as its own target")
	}
	resp := &pb.RestoreBucketsResponse{}
	err := s.serve(ctx, s.keys, work{
		here: func() (err error) {
			resp.UndoableBytes = uint64(s.cfg.History.Undoable())
			resp.Buckets, err = s.restoreBuckets(ctx, req)
			return err
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.RestoreBuckets(ctx, req)
			return err
		},
	})
	return resp, err
}

// bucketRestore is one call of RestoreBuckets. It writes in batches, and only what differs.
type bucketRestore struct {
	*Service

	req     *pb.RestoreBucketsRequest
	view    *keys.View
	changes map[history.Key]*pb.BucketChange
	growth  map[string]int64 // of a copy, by provider

	writes, links []keys.Key
	bytes         int // of both
	named         int // buckets whose changes have names
}

func (s *Service) restoreBuckets(ctx context.Context, req *pb.RestoreBucketsRequest) ([]*pb.BucketChange, error) {
	if !req.GetDryRun() {
		if !s.bucketTurns.Take(ctx, req.GetTarget(), 1) {
			return nil, ctx.Err()
		}
		defer s.bucketTurns.Give(req.GetTarget(), 1)
	}
	view, err := s.cfg.History.View(ctx)
	if err != nil {
		return nil, rpc.Errorf(rpc.NoLeader, "read the keys: %w", err)
	}
	defer view.Close()
	r := &bucketRestore{Service: s, req: req, view: view, changes: map[history.Key]*pb.BucketChange{}, growth: map[string]int64{}}
	wanted := func(in history.Key) bool {
		return fact.NamedAfter(req.GetApp(), in.Name) && fact.ValidName(strings.TrimPrefix(in.Provider, capability.BlobNames))
	}
	if req.GetClear() {
		err = view.Select(wanted, func(k keys.Key) error { k.Revision = 0; return r.add(ctx, k, true) })
	} else if err = s.checkPast(req.GetAt().AsTime()); err == nil {
		err = view.At(ctx, req.GetAt().AsTime(), req.GetApp(), wanted,
			func(k keys.Key, changed bool) error { return r.add(ctx, k, changed) })
	}
	if err == nil {
		err = r.flush(ctx)
	}
	for provider, more := range r.growth { // a copy must not take the last room of the original
		if req.GetDryRun() && req.GetApp() != req.GetTarget() {
			err = cmp.Or(err, s.cfg.History.Fits(provider, more))
		}
	}
	return slices.SortedFunc(maps.Values(r.changes), func(a, b *pb.BucketChange) int {
		return cmp.Or(cmp.Compare(a.GetProviderId(), b.GetProviderId()), cmp.Compare(a.GetName(), b.GetName()))
	}), err
}

// add gives the target a key as it should be.
func (r *bucketRestore) add(ctx context.Context, k keys.Key, changed bool) (err error) {
	source, present := k.In(), k
	if k.Bucket = r.req.GetTarget() + strings.TrimPrefix(k.Bucket, r.req.GetApp()); changed || k.In() != source {
		if present, err = r.view.Find(k); err != nil {
			return err
		}
	}
	then, errThen := visible(k)
	now, errNow := visible(present)
	if err := cmp.Or(errThen, errNow, ctx.Err()); err != nil || then == nil && now == nil {
		return err
	}
	c := r.changes[source]
	if c == nil {
		c = &pb.BucketChange{Name: source.Name}
		c.ProviderId, c.Blobs = strings.CutPrefix(source.Provider, capability.BlobNames)
		r.changes[source] = c
	}
	if then != nil {
		c.Count++
	}
	if proto.Equal(then, now) && (c.GetBlobs() || k.Expires == present.Expires && bytes.Equal(k.Value, present.Value)) {
		return nil
	}
	c.DroppedBytes += uint64(now.GetSizeBytes())
	if !c.GetBlobs() || !capability.IsVolume(c.GetProviderId(), k.Bucket) {
		r.growth[k.Provider] += k.Counted()
		r.addName(c, k.Name, now != nil, then != nil)
	}
	switch k.Value = bytes.Clone(k.Value); {
	case then == nil:
		k.Revision = 0
		c.Deleted, r.writes = c.GetDeleted()+1, append(r.writes, k)
	case c.GetBlobs():
		c.Written, r.links = c.GetWritten()+1, append(r.links, k)
	default:
		c.Written, r.writes = c.GetWritten()+1, append(r.writes, k)
	}
	if r.bytes += len(k.Value); len(r.writes)+len(r.links) < rangeKeys && r.bytes < 8*rangeBytes {
		return nil
	}
	return r.flush(ctx)
}

// namedBuckets is for how many buckets a dry run returns names.
const namedBuckets = 50

func (r *bucketRestore) addName(to *pb.BucketChange, name string, now, then bool) {
	if to.GetNames() == nil && r.req.GetDryRun() && r.named < namedBuckets {
		to.Names, r.named = &pb.NameChanges{}, r.named+1
	}
	if to.GetNames() != nil {
		inspect.AddName(to.GetNames(), name, now, then)
	}
}

// visible returns the blob that a key names, or the size of another key. It returns nil if guests
// see nothing there.
func visible(k keys.Key) (info *pb.BlobInfo, err error) {
	switch {
	case k.Revision == 0, k.Expires != 0 && k.Expires <= time.Now().UnixNano():
	case strings.HasPrefix(k.Provider, capability.BlobNames):
		info, err = blobreplica.Named(k.Name, k.Value)
	default:
		info = &pb.BlobInfo{SizeBytes: int64(len(k.Value))}
	}
	return info, err
}

func (r *bucketRestore) flush(ctx context.Context) error {
	writes, links := r.writes, r.links
	if !r.req.GetDryRun() && len(writes)+len(links) > 0 {
		if err := r.checkFence(ctx, r.req.GetFence()); err != nil {
			return err
		}
	}
	if r.writes, r.links, r.bytes = nil, nil, 0; len(links) > 0 {
		if err := r.cfg.History.Link(ctx, links, r.req.GetDryRun()); err != nil {
			return err
		}
	}
	if r.req.GetDryRun() {
		return nil
	}
	return inParallel(ctx, writes, func(ctx context.Context, k keys.Key) error {
		store := r.cfg.Keys.Store(k.Provider, unlimited)
		if k.Revision == 0 {
			_, err := store.Delete(ctx, k.Bucket, k.Name, nil)
			return err
		}
		return put(ctx, store, k.Bucket, storedKey(k), true)
	})
}

func storedKey(k keys.Key) *pb.StoredKey {
	stored := &pb.StoredKey{Key: k.Name, Value: k.Value}
	if k.Expires != 0 {
		stored.ExpiresAt = timestamppb.New(time.Unix(0, k.Expires))
	}
	return stored
}
