package replica

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// linksAtOnce is how many names are written in parallel. Raft writes them with one sync.
const linksAtOnce = 256

// Link writes names of blobs whose contents the voters have already, whatever the quotas are. It
// takes the steps of an upload, so no content is deleted in between. It works only on the leader of
// the keys. With dryRun, it only returns an error if a content is gone.
func (e *Engine) Link(ctx context.Context, names []keys.Key, dryRun bool) error {
	all := make([]*request, len(names))
	for n, k := range names {
		name, err := decode(k.Value)
		if name.GetCurrent() == nil {
			return cmp.Or(err, capability.NoBlob(k.Bucket, k.Name))
		}
		v := name.GetCurrent()
		v.UploadId = rand.Uint64() //nolint:gosec // not a secret
		all[n] = &request{
			ProviderId: strings.TrimPrefix(k.Provider, capability.BlobNames), Bucket: k.Bucket, Key: k.Name, Version: v,
			QuotaBytes: Unlimited.Provider, BucketQuotaBytes: Unlimited.Bucket,
		}
	}
	if dryRun {
		return e.findHolders(ctx, all, true)
	}
	if err := e.serveAll(ctx, all, opClaim); err != nil {
		return err
	}
	if err := e.findHolders(ctx, all, false); err != nil {
		return err // the claims expire
	}
	return e.serveAll(ctx, all, opCommit)
}

func (e *Engine) serveAll(ctx context.Context, all []*request, op pb.BlobNamesOperation) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(linksAtOnce)
	for _, req := range all {
		calls.Go(func() error {
			req.Operation = op
			resp, err := e.names.serve(ctx, req)
			req.ClaimedAt = resp.GetClaimedAt()
			return err
		})
	}
	return calls.Wait()
}

// findInS3 returns the requests whose contents S3 lacks. It keeps the objects of the others, which
// stand for all holders.
func (e *Engine) findInS3(ctx context.Context, all []*request, dryRun bool) (rest []*request, _ error) {
	c, err := readCatalog(e.leading(ctx))
	if err != nil || c.GetState() != stateS3 && (!dryRun || c.GetState() != stateReturning) {
		return all, err
	}
	// A restore's plan has checked the contents before the app was stopped. All names are of one app.
	if dryRun && len(all) > 0 && !e.cfg.Restoring(fact.AppOf(all[0].GetBucket())) {
		if err := e.auditDeleted(ctx, c, all); err != nil {
			e.cfg.Log.WarnContext(ctx, "can't check that S3 has the contents for a restore; relying on the catalog", "err", err)
		}
	}
	reading := make(turn, fetchesAtOnce)
	var ids []string
	for _, h := range e.holders() {
		ids = append(ids, h.ID)
	}
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(linksAtOnce)
	for _, req := range all {
		calls.Go(func() error {
			en, err := e.editEntry(ctx, content.Hash(req.GetVersion().GetSha256()),
				func(en entry) { en.Unused = en.GetUnused() && dryRun })
			if err == nil && en.GetDoubted() && !e.contents.Has(en.hash) {
				if err := reading.take(ctx); err != nil {
					return err
				}
				defer reading.give()
				en, err = e.reconsider(ctx, c, en)
			}
			if c.readable(en) {
				req.HolderIds = ids
			}
			return err
		})
	}
	err = calls.Wait()
	return slices.DeleteFunc(slices.Clone(all), func(req *request) bool { return req.GetHolderIds() != nil }), err
}

// reconsider returns a doubted entry after a new look at its object. If the doubt stays, it fetches
// the content if it can, as from a restored copy of an archived object.
func (e *Engine) reconsider(ctx context.Context, c catalog, en entry) (entry, error) {
	if e.s3IsAway() {
		return en, nil
	}
	if !e.clearDoubt(ctx, c, en) {
		e.s3Failed.Store(new(time.Now()))
		return en, nil
	}
	en, err := readEntry(e.leading(ctx), en.hash)
	if err == nil && en.GetDoubted() {
		_ = e.keeper.fetch(ctx, en.hash, en.GetSizeBytes()) // findHolders reports a content that no holder has
	}
	return en, err
}

// findHolders adds to each request which live holders keep its content.
func (e *Engine) findHolders(ctx context.Context, all []*request, dryRun bool) error {
	all, err := e.findInS3(ctx, all, dryRun)
	if err != nil || len(all) == 0 {
		return err
	}
	keep := &pb.KeepBlobContentsRequest{OnlyAsk: dryRun}
	for _, req := range all {
		v := req.GetVersion()
		keep.Contents = append(keep.Contents, &pb.BlobVersion{Sha256: v.GetSha256(), SizeBytes: v.GetSizeBytes()})
	}
	var silent error
	for _, h := range e.holders() {
		resp, err := e.keepOn(ctx, h.Node, keep)
		if err != nil && h.Alive {
			silent = capability.Errorf(capability.Unavailable, "ask node %s for the contents of blobs: %w", h.Name, err)
		}
		for n, kept := range resp.GetKept() {
			if kept && n < len(all) {
				all[n].HolderIds = append(all[n].HolderIds, h.ID)
			}
		}
	}
	for _, req := range all {
		if len(req.GetHolderIds()) == 0 {
			return cmp.Or[error](silent, capability.Errorf(capability.InvalidRequest, "the voters had no room to keep what blob %q "+
				"in bucket %s was then, or it is lost; choose a later time, or use --from with a backup",
				req.GetKey(), req.GetBucket()))
		}
	}
	return nil
}

func (e *Engine) keepOn(ctx context.Context, n Node, req *pb.KeepBlobContentsRequest) (*pb.KeepBlobContentsResponse, error) {
	if n.ID == e.cfg.NodeID {
		return service{engine: e}.KeepBlobContents(ctx, req)
	}
	var resp *pb.KeepBlobContentsResponse
	err := e.whileAlive(ctx, n, func(ctx context.Context, client pb.BlobReplicaServiceClient) (err error) {
		resp, err = client.KeepBlobContents(ctx, req)
		return err
	})
	return resp, err
}

// whileAlive makes a call that may take long, and ends it if its node dies.
func (e *Engine) whileAlive(ctx context.Context, n Node, call func(context.Context, pb.BlobReplicaServiceClient) error) error {
	client, err := e.client(n)
	if err != nil || !n.Alive {
		return cmp.Or(err, errors.New("it is down"))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer retry.Watch(func() {
		if !e.cfg.Node(n.ID).Alive {
			cancel()
		}
	})()
	return fromNode(call(ctx, client))
}

// KeepBlobContents implements the RPC.
func (s service) KeepBlobContents(ctx context.Context, req *pb.KeepBlobContentsRequest) (*pb.KeepBlobContentsResponse, error) {
	e, resp := s.engine, &pb.KeepBlobContentsResponse{}
	if slices.ContainsFunc(req.GetContents(), malformed) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a content has no valid hash and size")
	}
	if req.GetAskHistory() {
		view, err := e.cfg.Keys.View(ctx)
		if err != nil {
			return nil, err
		}
		defer view.Close()
		if err := cmp.Or(view.Fill(ctx), e.former.update(ctx, view)); err != nil {
			return nil, err
		}
	}
	limited := e.cfg.HistoryLimit() > 0
	for _, v := range req.GetContents() {
		hash := content.Hash(v.GetSha256())
		kept := e.contents.Has(hash) && e.keeper.faultOf(hash) == nil
		if req.GetAskHistory() {
			kept = e.former.names(hash, limited)
		} else if !req.GetOnlyAsk() {
			kept = e.contents.Keep(hash) || e.keeper.fetch(ctx, hash, v.GetSizeBytes()) == nil
		}
		resp.Kept = append(resp.Kept, kept)
	}
	return resp, ctx.Err()
}
