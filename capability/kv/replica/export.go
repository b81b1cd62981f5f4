package replica

import (
	"context"
	"errors"
	"time"

	bbolterrors "go.etcd.io/bbolt/errors"
)

// Export calls each for the keys of all providers, as they were at one moment after the call began.
// The keys of a bucket follow each other, in byte order. expires is zero for a key that doesn't
// expire, and value is valid until each returns.
//
// It works only on the leader. each must not wait for other hosts: the store can't be closed
// meanwhile.
func (g *Group) Export(
	ctx context.Context, each func(provider, bucket, key string, value []byte, expires time.Time) error,
) error {
	at, err := g.leading()
	if err != nil {
		return err
	}
	if err := g.confirm(ctx, at); err != nil {
		return ended(err)
	}
	err = at.State.view(func(p page) error {
		now := at.State.now()
		return p.records.ForEach(func(path, raw []byte) error {
			r := decodeRecord(raw)
			if r.expired(now) || ctx.Err() != nil {
				return ctx.Err()
			}
			var expires time.Time
			if r.Expires != forever {
				expires = time.Unix(0, r.Expires)
			}
			in, key, _ := split(path) // paths are checked before they are stored
			return each(in.provider, in.bucket, key, r.Value, expires)
		})
	})
	if errors.Is(err, bbolterrors.ErrDatabaseNotOpen) { // the seat was just closed
		return g.notLeader()
	}
	return err
}
