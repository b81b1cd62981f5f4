package replica

import (
	"context"
	"time"
)

// Export calls each for the keys of all providers, as they were at one moment after the call began.
// The keys of a bucket follow each other, in byte order. expires is zero for a key that doesn't
// expire, and value is valid until each returns.
//
// It works only on the leader. each should not wait for other hosts: the store's file may grow to
// twice its size meanwhile.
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
	return g.readError(at.State.view(func(w *working) error {
		all, now := w.freeze(), at.State.now()
		defer all.release()
		return all.read(func(content []byte) error {
			for e := range entriesOf(content) {
				if e.expired(now) {
					continue
				}
				var expires time.Time
				if e.Expires != forever {
					expires = time.Unix(0, e.Expires)
				}
				in, key, _ := split(e.path) // paths are checked before they are stored
				if err := each(in.provider, in.bucket, key, e.Value, expires); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}))
}
