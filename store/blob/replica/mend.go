package replica

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// Group is what events and `operator verify` call the contents of blobs.
const Group = "blobs"

// mostLostEvents is for how many lost contents a node records an event. Its warning counts all.
const mostLostEvents = 100

// fault is the damage of a copy on this node.
type fault struct {
	cause error
	told  bool // guarded by the keeper's mu
}

// suspect records that this node's copy of a content is damaged, for the next pass.
func (k *keeper) suspect(hash content.Hash, cause error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.damaged[hash] == nil {
		k.damaged[hash] = &fault{cause: cause}
	}
	k.missed.Store(true)
}

func (k *keeper) faultOf(hash content.Hash) *fault {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.damaged[hash]
}

// forget records that a content is good or unused, and reports whether it was damaged or lost.
func (k *keeper) forget(hash content.Hash) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.damaged[hash] != nil || k.lost[hash]
	delete(k.damaged, hash)
	delete(k.lost, hash)
	return was
}

// mend fetches the content of a blob, unless this node or S3 has a good copy or the blob is gone.
// The error wraps errNoCopy if the content is lost.
func (k *keeper) mend(ctx context.Context, name named) error {
	hash := name.hash()
	_, err, _ := k.fetching.Do(hash.String(), func() (any, error) {
		f := k.faultOf(hash)
		if c, en, err := lookUp(k.cfg.Keys.Peek, hash); f == nil && (k.contents.Has(hash) || err == nil && c.holds(en)) {
			return nil, nil
		}
		k.tellDamage(ctx, name, f)
		if err := k.fetch(ctx, hash, name.GetCurrent().GetSizeBytes()); err != nil {
			return nil, err
		}
		k.metrics.fetched.Inc()
		k.mover.arrived(stateReturning, name.GetCurrent().GetSizeBytes())
		if k.forget(hash) {
			k.cfg.Log.InfoContext(ctx, "this node's copy of a blob is good again", "bucket", name.bucket, "path", k.contents.Path(hash))
			k.event("data.healed", name, "")
		}
		return nil, nil
	})
	if !errors.Is(err, errNoCopy) {
		return err
	}
	switch now, headErr := k.storeOf(name).Head(ctx, name.bucket, name.key); {
	case blob.Is(headErr, capability.NotFound), headErr == nil && now.ETag != hash.String():
		return nil
	case headErr != nil:
		return headErr
	}
	k.tellLoss(ctx, name, err)
	return err
}

// fetch replaces this node's copy of a content. Its good pieces may be among those that are read.
func (k *keeper) fetch(ctx context.Context, hash content.Hash, size int64, formerIDs ...string) error {
	from := &download{
		ctx: ctx, engine: k.Engine, hash: hash, size: size, timeout: k.scaled(capability.DefaultTimeout), formerIDs: formerIDs,
	}
	defer from.Close()
	to, err := k.create(ctx, size)
	if err != nil {
		return err
	}
	defer to.close()
	sum := sha256.New()
	for n := range blob.Pieces(size) {
		data, err := from.Piece(n)
		if err == nil {
			sum.Write(data)
			err = to.write(data)
		}
		if err != nil {
			return err
		}
	}
	if content.Hash(sum.Sum(nil)) != hash {
		return fmt.Errorf("the copy of node %s has another hash; run `wasmatrix operator verify`", k.cfg.Node(from.node).Name)
	}
	defer k.mover.again.Store(true) // S3 may lack it
	return to.place(&pb.WriteBlobContentRequest{Sha256: hash[:], Checksum: to.checksum})
}

func (k *keeper) tellDamage(ctx context.Context, name named, f *fault) {
	k.mu.Lock()
	news := f != nil && !f.told
	if news {
		f.told = true
	}
	k.mu.Unlock()
	if news {
		k.cfg.Log.WarnContext(ctx, "this node's copy of a blob is damaged; fetching a good one", "bucket", name.bucket, "err", f.cause)
		k.event("data.damaged", name, f.cause.Error())
	}
}

func (k *keeper) tellLoss(ctx context.Context, name named, why error) {
	k.mu.Lock()
	news := !k.lost[name.hash()] && len(k.lost) < mostLostEvents
	if news {
		k.lost[name.hash()] = true
	}
	k.mu.Unlock()
	if news {
		k.cfg.Log.ErrorContext(ctx, "a blob is lost; `wasmatrix operator verify` names it", "bucket", name.bucket, "err", why)
		k.event("data.lost", name, why.Error())
	}
}

// event records an event, which viewers may read. So it has the hash instead of the key.
func (k *keeper) event(kind string, name named, reason string) {
	part := fmt.Sprintf("content %.12s in bucket %s", name.hash(), name.bucket)
	k.cfg.Event(kind, map[string]string{"group": Group, "part": part, "reason": reason})
}
