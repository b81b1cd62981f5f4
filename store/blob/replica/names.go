package replica

import (
	"cmp"
	"context"
	"hash/maphash"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// The operations on names.
const (
	opHead    = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_HEAD
	opList    = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_LIST
	opBuckets = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_BUCKETS
	opCheck   = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_CHECK
	opClaim   = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_CLAIM
	opCommit  = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_COMMIT
	opAbort   = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_ABORT
	opDelete  = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_DELETE
	opPut     = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_PUT
	opSettle  = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_SETTLE
	opStatus  = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_STATUS
	opHurry   = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_HURRY
	opWaiting = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_WAITING
	opDoubt   = pb.BlobNamesOperation_BLOB_NAMES_OPERATION_DOUBT
)

type (
	request  = pb.UseBlobNamesRequest
	response = pb.UseBlobNamesResponse
)

// maxClaims is how many uploads of one key may be about to end. Each change writes all claims.
const maxClaims = 1000

// Unlimited is the quota of a restore.
var Unlimited = capability.Quota{Provider: math.MaxInt64, Bucket: math.MaxInt64}

// names reads and changes the names of blobs while this node leads the keys. Otherwise it returns
// Unavailable.
type names struct {
	keys *keys.Group
	seed maphash.Seed
	// A change of a name holds one of these tokens, so that changes rarely have to be repeated.
	turns [1024]chan struct{}
}

func newNames(g *keys.Group) *names {
	n := &names{keys: g, seed: maphash.MakeSeed()}
	for i := range n.turns {
		n.turns[i] = make(chan struct{}, 1)
	}
	return n
}

// serve carries out an operation. Each may be repeated.
func (n *names) serve(ctx context.Context, req *request) (*response, error) {
	resp := &response{}
	if op := req.GetOperation(); (op == opClaim || op == opCommit) && malformed(req.GetVersion()) {
		return nil, capability.Errorf(capability.InvalidRequest, "the version of the blob has no valid hash and size")
	}
	switch req.GetOperation() {
	case opHead:
		return resp, head(ctx, n.store(req), req, resp)
	case opList:
		return resp, list(ctx, n.store(req), req, resp)
	case opBuckets:
		return resp, n.buckets(ctx, resp)
	case opCheck:
		return resp, n.check(ctx, req, resp)
	case opClaim:
		return resp, n.change(ctx, req, func(name *pb.BlobName) error { return claim(name, req, resp) })
	case opCommit:
		return resp, n.change(ctx, req, func(name *pb.BlobName) error { return n.commit(name, req) })
	case opAbort:
		return resp, n.change(ctx, req, func(name *pb.BlobName) error {
			name.Claims = slices.DeleteFunc(name.Claims, sameUpload(req))
			return nil
		})
	case opDelete:
		return resp, n.change(ctx, req, func(name *pb.BlobName) (err error) {
			if resp.Existed = name.GetCurrent() != nil; resp.GetExisted() {
				err = allowed(name, req)
			}
			name.Current = nil
			return err
		})
	}
	return nil, capability.Errorf(capability.InvalidRequest, "this node doesn't know the operation on blobs; upgrade all nodes")
}

var errNoRead = capability.Errorf(capability.Unavailable, "the operation on blobs needs the leader")

// serveOwn is like serve on a follower. It returns Unavailable if the leader must answer.
func (n *names) serveOwn(ctx context.Context, req *request) (*response, error) {
	switch resp := (&response{}); req.GetOperation() {
	case opHead:
		return resp, head(ctx, n.store(req).Own(), req, resp)
	case opList:
		return resp, list(ctx, n.store(req).Own(), req, resp)
	}
	return nil, errNoRead
}

func quotaOf(req *request) capability.Quota {
	return capability.Quota{Provider: req.GetQuotaBytes(), Bucket: req.GetBucketQuotaBytes()}
}

func (n *names) store(req *request) *keys.Store {
	return n.keys.Store(capability.BlobNames+req.GetProviderId(), quotaOf(req))
}

// readName returns a name, which is empty if it doesn't exist, and its key.
func readName(ctx context.Context, store *keys.Store, req *request) (*pb.BlobName, capability.Entry, error) {
	e, err := store.Get(ctx, req.GetBucket(), req.GetKey())
	if blob.Is(err, capability.NotFound) {
		return &pb.BlobName{}, e, nil
	} else if err != nil {
		return nil, e, err
	}
	name, err := decode(e.Value)
	return name, e, err
}

func (n *names) takeTurn(ctx context.Context, req *request) (release func(), _ error) {
	turn := n.turns[maphash.String(n.seed, req.GetBucket()+"/"+req.GetKey())%uint64(len(n.turns))]
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, capability.FromError(ctx.Err())
	}
}

// change edits a name, and writes it unless that has failed or changed nothing.
func (n *names) change(ctx context.Context, req *request, edit func(*pb.BlobName) error) error {
	release, err := n.takeTurn(ctx, req)
	if err != nil {
		return err
	}
	defer release()
	for {
		before, e, err := readName(ctx, n.store(req), req)
		if err != nil {
			return err
		}
		name := proto.CloneOf(before)
		if err := edit(name); err != nil || proto.Equal(name, before) {
			return err
		}
		if err := writeName(ctx, n.store(req), req, name, e.Revision); !blob.Is(err, capability.Conflict) {
			return err
		}
	}
}

func writeName(ctx context.Context, store *keys.Store, req *request, name *pb.BlobName, revision uint64) error {
	if len(versions(name)) == 0 {
		_, err := store.Delete(ctx, req.GetBucket(), req.GetKey(), &revision)
		return err
	}
	value, err := encode(name)
	if err == nil {
		_, err = store.Set(ctx, req.GetBucket(), req.GetKey(), value, capability.SetOptions{IfRevision: &revision})
	}
	return err
}

func head(ctx context.Context, store *keys.Store, req *request, resp *response) error {
	name, _, err := readName(ctx, store, req)
	if name.GetCurrent() == nil {
		return cmp.Or(err, capability.NoBlob(req.GetBucket(), req.GetKey()))
	}
	resp.Blobs = []*pb.BlobInfo{describe(req.GetKey(), name.GetCurrent())}
	return nil
}

func list(ctx context.Context, store *keys.Store, req *request, resp *response) error {
	var damaged error
	err := store.Scan(ctx, req.GetBucket(), req.GetKey(), req.GetAfter(), func(key string, value []byte) bool {
		var info *pb.BlobInfo
		if info, damaged = Named(key, value); info == nil {
			return damaged == nil
		}
		if resp.More = len(resp.GetBlobs()) >= min(int(req.GetLimit()), capability.MaxList); !resp.GetMore() {
			info.Metadata, resp.Blobs = nil, append(resp.Blobs, info)
		}
		return !resp.GetMore()
	})
	return cmp.Or(err, damaged)
}

func (n *names) buckets(ctx context.Context, resp *response) error {
	err := n.keys.BlobBuckets(ctx, func(provider, bucket string, w keys.Weight, used int64) {
		if w.Blobs > 0 {
			resp.Buckets = append(resp.Buckets, &pb.BlobBucket{
				ProviderId: strings.TrimPrefix(provider, capability.BlobNames), Name: bucket, Blobs: w.Blobs, SizeBytes: w.Bytes,
				UsedBytes: used,
			})
		}
	})
	slices.SortFunc(resp.Buckets, func(a, b *pb.BlobBucket) int {
		return cmp.Or(cmp.Compare(a.GetProviderId(), b.GetProviderId()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return err
}

// check returns an error if an upload can't succeed, so that it needn't be sent. The claim decides.
func (n *names) check(ctx context.Context, req *request, resp *response) error {
	name, _, err := readName(ctx, n.store(req), req)
	if err == nil {
		err = allowed(name, req)
	}
	if err != nil {
		return err
	}
	quota, replaced := quotaOf(req), weigh(name).Counted-overhead
	provider, bucket := n.store(req).Used(req.GetBucket())
	resp.RoomBytes = min(max(0, min(quota.Provider-provider, quota.Bucket-bucket)), capability.MaxBlob+overhead) + replaced
	return quota.Check(capability.BlobNames+req.GetProviderId(), req.GetBucket(), provider, bucket,
		req.GetVersion().GetSizeBytes()-replaced)
}

func allowed(name *pb.BlobName, req *request) error {
	return capability.BlobCondition{Match: req.GetIfMatch(), NoneMatch: req.GetIfNoneMatch()}.
		Check(req.GetKey(), etagOf(name.GetCurrent()))
}

func sameUpload(req *request) func(*pb.BlobVersion) bool {
	return func(v *pb.BlobVersion) bool { return v != nil && v.GetUploadId() == req.GetVersion().GetUploadId() }
}

func claim(name *pb.BlobName, req *request, resp *response) error {
	if n := slices.IndexFunc(name.GetClaims(), sameUpload(req)); n >= 0 {
		resp.ClaimedAt = name.GetClaims()[n].GetModifiedAt()
		return nil
	}
	if len(name.GetClaims()) >= maxClaims {
		return capability.Errorf(capability.Exhausted, "%d uploads of blob %q are ending at once; try again", maxClaims, req.GetKey())
	}
	v := req.GetVersion()
	resp.ClaimedAt = timestamppb.Now()
	name.Claims = append(name.Claims, &pb.BlobVersion{
		UploadId: v.GetUploadId(), Sha256: v.GetSha256(), SizeBytes: v.GetSizeBytes(), ModifiedAt: resp.GetClaimedAt(),
	})
	return allowed(name, req)
}

func (n *names) commit(name *pb.BlobName, req *request) error {
	if sameUpload(req)(name.GetCurrent()) {
		return nil
	}
	// A late repetition of the claim has another time, and vouches for no files.
	at := slices.IndexFunc(name.GetClaims(), sameUpload(req))
	if at < 0 || !proto.Equal(name.GetClaims()[at].GetModifiedAt(), req.GetClaimedAt()) {
		return capability.Errorf(capability.Timeout,
			"the upload of blob %q took too long to end, or it was stored and is already replaced", req.GetKey())
	}
	name.Claims = slices.Delete(name.Claims, at, at+1)
	err := cmp.Or(allowed(name, req), n.checkHolders(req.GetHolderIds()))
	name.Current = req.GetVersion()
	return err
}

// checkHolders returns an error if the voters have changed so much during an upload that the
// content isn't on two of them.
func (n *names) checkHolders(ids []string) error {
	group := n.keys.Wanted()
	have := slices.DeleteFunc(slices.Concat(group.GetVoters(), group.GetStandbys()), func(p *pb.ProviderPlace) bool {
		return !slices.Contains(ids, p.GetNodeId())
	})
	if len(have) < min(2, len(group.GetVoters())) {
		return capability.Errorf(capability.Unavailable, "the voters have changed during the upload; send the blob again")
	}
	return nil
}
