package replica

import (
	"context"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
)

var errViewed = capability.Errorf(capability.Conflict, "a view was opened before the write")

// BeforeViews returns a store whose writes are in each [Group.View] that any node begins after this
// call. A write that is too late for that returns Conflict. It works only on the leader.
func (s *Store) BeforeViews() (*Store, error) {
	at, err := s.group.leading()
	if err != nil {
		return nil, err
	}
	marked := *s
	marked.mark = new(at.MarkViews())
	return &marked, nil
}

// noRevision is a revision that no key has.
const noRevision = math.MaxUint64

// Settle reports whether the [Store.Set] with the id in ctx has taken effect. If not, it never
// will: a write that must fail takes its id.
func (s *Store) Settle(ctx context.Context, bucket, key string) (bool, error) {
	_, err := s.write(ctx, &command{Op: opSet, Bucket: bucket, Key: key, IfRevision: new(uint64(noRevision)), settles: true})
	if e := capability.FromError(err); e != nil && e.Status == capability.Conflict {
		return false, nil
	}
	return err == nil, err
}
