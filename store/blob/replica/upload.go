package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// abortTime is how long a failed upload tries to remove its claim.
const abortTime = time.Second

// upload is one call of [Store.Put].
type upload struct {
	*Store

	bucket, key string
	condition   capability.BlobCondition
	version     *pb.BlobVersion
	room        int64 // the largest size that the quotas allowed when they were last checked
}

// Put implements [capability.Blobs].
func (s *Store) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (none capability.BlobInfo, _ error) {
	u := &upload{Store: s, bucket: bucket, key: key, condition: o.If, version: &pb.BlobVersion{
		UploadId: rand.Uint64(), ContentType: o.ContentType, Metadata: o.Metadata, //nolint:gosec // not a secret
	}}
	if !o.Modified.IsZero() {
		u.version.ModifiedAt = timestamppb.New(o.Modified)
	}
	var expected int64
	if o.Size != nil {
		expected = *o.Size
	}
	if err := u.run(ctx, body, expected); err != nil {
		return none, err
	}
	s.engine.metrics.written.Add(float64(u.version.GetSizeBytes()))
	return blob.InfoOf(describe(key, u.version)), nil
}

// run stores a body, whose expected size is 0 if it is unknown.
func (u *upload) run(ctx context.Context, body io.Reader, expected int64) error {
	// Callers learn of a refusal before they produce the body.
	if expected > maxSmall || !u.seemsAllowed(expected) {
		if err := u.check(ctx, expected); err != nil {
			return err
		}
	}
	if expected <= maxSmall {
		begin, err := io.ReadAll(io.LimitReader(body, maxSmall+1))
		if err != nil {
			return capability.FromError(err)
		}
		if body = io.MultiReader(bytes.NewReader(begin), body); len(begin) <= maxSmall {
			if stored, err := u.putSmall(ctx, begin); stored || err != nil {
				return err
			}
			body = bytes.NewReader(begin)
		}
	}
	out := u.engine.fanOut(ctx, expected)
	defer out.close()
	checksum, err := u.stream(ctx, body, out)
	if err != nil {
		return err
	}
	if err = u.finish(ctx, out, checksum); err != nil {
		u.abort(ctx)
	}
	return err
}

func (u *upload) ask(ctx context.Context, req *request) (*response, error) {
	req.IfMatch, req.IfNoneMatch = u.condition.Match, u.condition.NoneMatch
	return u.Store.ask(ctx, u.bucket, u.key, req)
}

// check returns an error if the conditions or the quotas don't allow a blob of this size now.
func (u *upload) check(ctx context.Context, size int64) error {
	resp, err := u.ask(ctx, &request{Operation: opCheck, Version: &pb.BlobVersion{SizeBytes: size}})
	u.room = resp.GetRoomBytes()
	return err
}

// stream sends the body to the holders, and returns its checksum. It sets the hash and the size.
func (u *upload) stream(ctx context.Context, body io.Reader, out *fanout) (checksum uint32, _ error) {
	hash := sha256.New()
	for ended := false; !ended; {
		c, err := readChunk(body)
		if err != nil {
			return 0, capability.FromError(err)
		}
		if u.version.SizeBytes += int64(len(c.data)); u.version.GetSizeBytes() > u.room {
			err = u.check(ctx, u.version.GetSizeBytes())
		}
		if err == nil {
			err = out.send(c)
			hash.Write(c.data) // while the holders write it
			checksum = atomicfile.Checksum(checksum, c.data)
		}
		ended = c.last
		if c.release(); err != nil {
			return 0, err
		}
	}
	u.version.Sha256 = hash.Sum(nil)
	return checksum, nil
}

// finish claims the content, has it placed, and commits it. The order keeps the content from being
// deleted in between.
func (u *upload) finish(ctx context.Context, out *fanout, checksum uint32) error {
	claimed, err := u.ask(ctx, &request{Operation: opClaim, Version: u.version})
	if err != nil {
		return err
	}
	holders, err := out.place(content.Hash(u.version.GetSha256()), checksum)
	if err != nil {
		return err
	}
	if u.version.GetModifiedAt() == nil {
		u.version.ModifiedAt = claimed.GetClaimedAt()
	}
	_, err = u.ask(ctx, &request{Operation: opCommit, Version: u.version, ClaimedAt: claimed.GetClaimedAt(), HolderIds: holders})
	if err == nil {
		out.linger()
	}
	return err
}

// abort removes the claim, if there is one. It doesn't undo a commit.
func (u *upload) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
	defer cancel()
	if _, err := u.ask(ctx, &request{Operation: opAbort, Version: u.version}); err != nil {
		u.engine.cfg.Log.DebugContext(ctx, "can't remove the claim of a failed upload; it will expire", "err", err)
	}
}
