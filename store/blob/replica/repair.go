package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// EachLost passes on the blobs whose contents can be read neither from a live node nor from S3, and
// without a name the contents of the history that S3 has lost. It only reads the copies that are in
// doubt, so damage counts once a read or [Engine.Verify] has found it. It works only on the leader.
func (e *Engine) EachLost(ctx context.Context, each func(*pb.SavedBlob) error) error {
	switch err := e.audit(ctx); {
	case !e.leads(): // so it may not have looked into S3
		return capability.Errorf(capability.Unavailable, "the leader of the keys has changed")
	case err != nil && !errors.Is(err, errArchived):
		return capability.Errorf(capability.Internal, "%s; if the bucket is gone for good, first choose another one with "+
			"`wasmatrix blob move`", err.Error())
	}
	view, err := e.cfg.Keys.View(ctx)
	if err != nil {
		return err
	}
	defer view.Close()
	stored, err := e.keeper.list(ctx, view, &report{})
	if err != nil {
		return err
	}
	var passing sync.Mutex
	work := newJobs()
	check := func(hash content.Hash, b *pb.SavedBlob) error {
		has, damaged := stored.of(hash), e.keeper.faultOf(hash) != nil
		if has.is(inS3) && !has.is(borrowed) || has.is(onDisk) && !damaged {
			return nil
		}
		en, err := readEntry(view.Find, hash)
		if err != nil {
			return err
		}
		return work.start(ctx, b.GetBlob().GetSizeBytes(), func() error {
			if e.canRead(ctx, hash, b.GetBlob().GetSizeBytes(), damaged || en.GetDoubted()) || ctx.Err() != nil {
				return ctx.Err()
			}
			passing.Lock()
			defer passing.Unlock()
			return each(b)
		})
	}
	var inUse census
	err = eachName(ctx, view, func(name named) error {
		if name.GetCurrent() == nil {
			return nil
		}
		inUse.add(name.hash(), used)
		b := &pb.SavedBlob{ProviderId: name.provider, Bucket: name.bucket, Blob: describe(name.key, name.GetCurrent())}
		return check(name.hash(), b)
	})
	inUse.sort()
	if err == nil {
		err = eachEntry(ctx, view, func(en entry) error {
			if en.GetUnused() || en.GetObject() == "" || inUse.of(en.hash) != 0 {
				return nil
			}
			return check(en.hash, &pb.SavedBlob{Blob: &pb.BlobInfo{Etag: en.hash.String(), SizeBytes: en.GetSizeBytes()}})
		})
	}
	return cmp.Or(work.wait(), err)
}

// canRead reports whether a content can be opened now, or with whole, read to its end.
func (e *Engine) canRead(ctx context.Context, hash content.Hash, size int64, whole bool) bool {
	from := &download{ctx: ctx, engine: e, hash: hash, size: size, timeout: s3Patience, once: true}
	defer from.Close()
	err := from.find(func() error { return nil })
	for n := int64(0); whole && err == nil && n < blob.Pieces(size); n++ {
		_, err = from.Piece(n)
	}
	return err == nil
}

// Repair stores the content with an ETag on most voters, and changes no name. It works only on the
// leader. Like any other, the content is deleted unless a name or the history needs it.
func (e *Engine) Repair(ctx context.Context, b *pb.BlobInfo, body io.Reader) error {
	out := e.fanOut(ctx, b.GetSizeBytes())
	defer out.close()
	u := &upload{version: &pb.BlobVersion{}, room: capability.MaxBlob}
	checksum, err := u.stream(ctx, io.LimitReader(body, u.room), out)
	if err != nil {
		return err
	}
	if got := etagOf(u.version); got != b.GetEtag() {
		return capability.Errorf(capability.InvalidRequest, "the content has the hash %s instead of %.64q", got, b.GetEtag())
	}
	if _, err := out.place(content.Hash(u.version.GetSha256()), checksum); err != nil {
		return err
	}
	out.linger()
	e.mover.update(func() { e.mover.copied = 0 }) // the next content may wait for the room of this one
	e.mover.again.Store(true)
	return nil
}
