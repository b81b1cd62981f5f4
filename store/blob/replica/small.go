package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// maxSmall is the size of the largest content that travels through the leader.
const maxSmall = 128 << 10

// settledWithin is less time than the replicas remember a call, even under load. After it, a put
// that they don't know may have been stored and replaced.
const settledWithin = 20 * time.Second

// smallLeader returns the node that takes small blobs.
func (e *Engine) smallLeader() (_ Node, ok bool) {
	id := e.leader.Likely()
	if id == "" {
		return Node{}, false
	}
	leader := e.voter(id)
	return leader, leader.Alive
}

// seemsAllowed reports whether this node's own copy gives no reason to ask the leader in advance.
func (u *upload) seemsAllowed(size int64) bool {
	if _, ok := u.engine.smallLeader(); !ok || !u.engine.holds() || u.condition != (capability.BlobCondition{}) {
		return false
	}
	provider, bucket := u.engine.cfg.Keys.Store(capability.BlobNames+u.provider, u.quota).Used(u.bucket)
	return size+overhead <= min(u.quota.Provider-provider, u.quota.Bucket-bucket)
}

// putSmall has the leader store a whole content, with one write to the log. If it returns neither
// true nor an error, that has had no effect, and the upload needs a claim.
func (u *upload) putSmall(ctx context.Context, data []byte) (stored bool, err error) {
	leader, ok := u.engine.smallLeader()
	if !ok {
		return false, nil
	}
	v, hash := proto.CloneOf(u.version), sha256.Sum256(data)
	v.Sha256, v.SizeBytes = hash[:], int64(len(data))
	req := &request{Operation: opPut, Version: v, Content: data, IfMatch: u.condition.Match, IfNoneMatch: u.condition.NoneMatch}
	began := time.Now()
	attempt, cancel := context.WithTimeout(ctx, min(u.timeout, settledWithin)/2)
	defer cancel()
	stop := retry.Watch(func() {
		if u.engine.leader.Replaced(leader.ID, u.engine.candidates()) {
			cancel()
		}
	})
	resp, failed, final := u.engine.askNode(attempt, leader, u.timeout, u.address(u.bucket, u.key, req))
	if stop(); failed != nil {
		if final && attempt.Err() == nil {
			return false, failed
		}
		if resp, err = u.ask(ctx, &request{Operation: opSettle, Version: v}); err != nil {
			return false, err
		}
		if resp.GetStoredAt() == nil && time.Since(began) > settledWithin {
			return false, capability.Errorf(capability.Timeout, "it is unknown whether the blob was stored: %w", failed)
		}
	}
	if resp.GetStoredAt() == nil {
		return false, nil
	}
	v.ModifiedAt = cmp.Or(v.GetModifiedAt(), resp.GetStoredAt())
	u.version = v
	return true, nil
}

// serve carries out an operation on the leader.
func (e *Engine) serve(ctx context.Context, req *request) (*response, error) {
	op := req.GetOperation()
	if op == opStatus || op == opHurry || op == opWaiting || op == opDoubt {
		return e.mover.answer(ctx, req)
	}
	if op != opPut && op != opSettle {
		return e.names.serve(ctx, req)
	}
	var id keys.CallID
	binary.BigEndian.PutUint64(id[:], req.GetVersion().GetUploadId())
	copy(id[8:], req.GetVersion().GetSha256())
	if ctx = keys.WithCallID(ctx, id); op == opSettle {
		return e.names.settle(ctx, req)
	}
	return e.put(ctx, req)
}

// put places a content, and then names it. Only a pass that begins after the placing can delete the
// files. So the name is written only if all such passes will see it.
func (e *Engine) put(ctx context.Context, req *request) (*response, error) {
	store, err := e.names.store(req).BeforeViews()
	if err == nil {
		err = e.names.check(ctx, req, &response{})
	}
	if err != nil {
		return nil, err
	}
	size := req.GetVersion().GetSizeBytes()
	out := e.fanOut(ctx, size)
	defer out.close()
	sent := &upload{version: &pb.BlobVersion{}, room: capability.MaxBlob}
	checksum, err := sent.stream(ctx, bytes.NewReader(req.GetContent()), out)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(sent.version.GetSha256(), req.GetVersion().GetSha256()) || sent.version.GetSizeBytes() != size {
		return nil, capability.Errorf(capability.Internal, "the content has changed on its way")
	}
	holders, err := out.place(content.Hash(sent.version.GetSha256()), checksum)
	if err != nil {
		return nil, err
	}
	resp, err := e.names.replace(ctx, store, req, holders)
	if resp.GetStoredAt() != nil {
		out.linger()
	}
	return resp, err
}

// replace makes one attempt to make a version current.
func (n *names) replace(ctx context.Context, store *keys.Store, req *request, holders []string) (*response, error) {
	release, err := n.takeTurn(ctx, req)
	if err != nil {
		return nil, err
	}
	defer release()
	name, before, err := readName(ctx, n.store(req), req)
	if err = cmp.Or(err, allowed(name, req), n.checkHolders(holders)); err != nil {
		return nil, err
	}
	resp := &response{StoredAt: timestamppb.Now()}
	name.Current = proto.CloneOf(req.GetVersion())
	name.Current.ModifiedAt = cmp.Or(name.GetCurrent().GetModifiedAt(), resp.GetStoredAt())
	switch err := writeName(ctx, store, req, name, before.Revision); {
	case blob.Is(err, capability.Conflict):
		return &response{}, nil
	case err != nil:
		return nil, err
	}
	return resp, nil
}

// settle decides the outcome of a put that got no answer.
func (n *names) settle(ctx context.Context, req *request) (*response, error) {
	stored, err := n.store(req).Settle(ctx, req.GetBucket(), req.GetKey())
	if !stored {
		return &response{}, err
	}
	name, _, err := readName(ctx, n.store(req), req)
	if sameUpload(req)(name.GetCurrent()) {
		return &response{StoredAt: name.GetCurrent().GetModifiedAt()}, nil
	}
	return &response{StoredAt: timestamppb.Now()}, err // it is replaced already
}
