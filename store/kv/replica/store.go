package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

func (g *Group) notLeader() error {
	return capability.Errorf(capability.Unavailable, "this node does not serve the replicated keys: %w", g.NotLeader())
}

// confirm returns nil if this node led the group at some moment after the call.
func (g *Group) confirm(ctx context.Context, s *seat) error {
	err := g.Confirm(ctx, s)
	if _, elsewhere := errors.AsType[*NotLeader](err); elsewhere {
		return g.notLeader()
	}
	return err
}

// NewCallID returns a random id for a new write.
func NewCallID() CallID {
	var id CallID
	_, _ = rand.Read(id[:]) // never fails
	return id
}

type callIDKey struct{}

// WithCallID returns a context for a write with that id. A repetition must use the same id. Without
// an id, each write is a new call.
func WithCallID(ctx context.Context, id CallID) context.Context {
	return context.WithValue(ctx, callIDKey{}, id)
}

// Store holds the keys of one provider.
type Store struct {
	group    *Group
	provider string
	quota    capability.Quota
	own      bool                // see [Store.Own]
	mark     *raftgroup.ViewMark // see [Store.BeforeViews]
}

var _ capability.KV = (*Store)(nil)

// Store returns the store of a provider. It is valid as long as the group and needs no Close.
func (g *Group) Store(providerID string, quota capability.Quota) *Store {
	return &Store{group: g, provider: providerID, quota: quota}
}

// Close does nothing, because the group keeps running.
func (s *Store) Close() error { return nil }

// Check returns an error unless this node or another known one serves the store.
func (s *Store) Check(ctx context.Context) error {
	if at, err := s.group.leading(); err == nil {
		return ended(s.group.confirm(ctx, at))
	}
	if id, _ := s.group.Leader(); id == "" {
		return s.group.notLeader()
	}
	return nil
}

// Get returns the value of a key.
func (s *Store) Get(ctx context.Context, bucket, key string) (e capability.Entry, err error) {
	r, ok, err := s.lookUp(ctx, bucket, key)
	if err == nil && !ok {
		err = capability.Errorf(capability.NotFound, "there is no key %q in bucket %q", key, bucket)
	}
	if err != nil {
		return e, err
	}
	if r.Expires != forever {
		e.Expires = time.Unix(0, r.Expires)
	}
	e.Value, e.Revision = append([]byte{}, r.Value...), r.Revision
	return e, nil
}

// Exists reports whether a key exists, and its revision.
func (s *Store) Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error) {
	r, ok, err := s.lookUp(ctx, bucket, key)
	return r.Revision, ok, err
}

func (s *Store) lookUp(ctx context.Context, bucket, key string) (r record, ok bool, err error) {
	if err := valid(ctx, bucket, key); err != nil {
		return r, false, err
	}
	err = s.read(ctx, bucket, key, func(w *working, now int64) error {
		at, err := w.get(path(s.provider, bucket, key))
		if ok = at.live(now); ok {
			r = at.record
		} else if at.stored && s.own {
			return errAskLeader
		}
		return err
	})
	if err != nil {
		return record{}, false, err
	}
	return r, ok, nil
}

// Set writes a key.
func (s *Store) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (revision uint64, err error) {
	return s.write(ctx, &command{Op: opSet, Bucket: bucket, Key: key, TTL: o.TTL, IfRevision: o.IfRevision, Value: value})
}

// Delete removes a key.
func (s *Store) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	n, err := s.write(ctx, &command{Op: opDelete, Bucket: bucket, Key: key, IfRevision: ifRevision})
	return n == 1, err
}

// Increment adds to a decimal number and returns the sum.
func (s *Store) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	n, err := s.write(ctx, &command{Op: opIncrement, Bucket: bucket, Key: key, By: by})
	return int64(n), err
}

// List returns a page of keys.
func (s *Store) List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error) {
	if limit <= 0 || limit > capability.MaxList {
		limit = capability.MaxList
	}
	err = s.read(ctx, bucket, wholeBucket, func(w *working, now int64) error {
		base := path(s.provider, bucket, "")
		within := append(bytes.Clone(base), prefix...)
		from := within
		if after != "" && after >= prefix {
			from = append(append(bytes.Clone(base), after...), 0)
		}
		var unsure error
		err := w.scan(from, func(path []byte, expires int64) bool {
			switch {
			case !bytes.HasPrefix(path, within):
				return false
			case expired(expires, now):
				if s.own {
					unsure = errAskLeader
				}
			case len(keys) == limit:
				more = true
			default:
				keys = append(keys, string(path[len(base):]))
			}
			return !more && unsure == nil
		})
		return cmp.Or(err, unsure)
	})
	if err != nil {
		return nil, false, err
	}
	return keys, more, nil
}

func valid(ctx context.Context, bucket, key string) error {
	if err := ctx.Err(); err != nil {
		return ended(err)
	}
	if bucket == "" || len(bucket) > maxName {
		return capability.Errorf(capability.InvalidRequest, "bucket name of %d bytes: want 1 to %d", len(bucket), maxName)
	}
	return capability.ValidateKey(key)
}

// leading returns the current seat, or an error if this node doesn't lead.
func (g *Group) leading() (*seat, error) {
	s, err := g.Leading()
	if err != nil {
		return nil, g.notLeader()
	}
	return s, nil
}

// read calls fn with a view that contains every write acknowledged before the call. fn may
// read only that key, unless it is wholeBucket.
func (s *Store) read(ctx context.Context, bucket, key string, fn func(w *working, now int64) error) error {
	if err := valid(ctx, bucket, cmp.Or(key, "k")); err != nil {
		return err
	}
	if s.own {
		return s.group.readOwn(slotOf(s.provider, bucket, key), fn)
	}
	at, err := s.group.leading()
	if err != nil {
		return err
	}
	if !at.State.leases.Confirms() {
		if err := s.group.confirm(ctx, at); err != nil {
			return ended(err)
		}
	}
	err = at.State.view(func(w *working) error { return fn(w, at.State.now()) })
	if err == nil && !at.Leads() { // fn may have seen a write that the next leader doesn't show yet
		return s.group.notLeader()
	}
	return ended(s.group.readError(err))
}

// readError tells callers to try again if the store has failed or was just closed.
func (g *Group) readError(err error) error {
	if errors.Is(err, errBroken) || errors.Is(err, errClosed) {
		return capability.Errorf(capability.Unavailable, "%w: %w", err, g.NotLeader())
	}
	return err
}

// write replicates a command and returns the number in its answer.
func (s *Store) write(ctx context.Context, c *command) (uint64, error) {
	if err := valid(ctx, c.Bucket, c.Key); err != nil {
		return 0, err
	}
	at, err := s.group.leading()
	if err != nil {
		return 0, err
	}
	if err := s.group.Gathered(at); err != nil {
		return 0, capability.Errorf(capability.Unavailable, "%w", err)
	}
	c.Provider = s.provider
	if id, ok := ctx.Value(callIDKey{}).(CallID); ok {
		c.CallID = id
	} else {
		c.CallID = NewCallID()
	}
	app, weight := share.AppIn(ctx), len(c.Value)+callOverhead
	if !at.State.pending.Take(ctx, app, weight) {
		return 0, ended(ctx.Err())
	}
	type outcome struct {
		number uint64
		err    error
	}
	done := make(chan outcome, 1)
	go func() { // leaks if a stopped Raft doesn't complete the write
		defer at.State.pending.Give(app, weight)
		number, err := s.apply(ctx, at, c)
		done <- outcome{number, err}
	}()
	select {
	case o := <-done:
		return o.number, o.err
	case <-at.Gone():
		return 0, s.group.writeError(raft.ErrRaftShutdown)
	case <-at.Stalled():
		return 0, s.group.writeError(raft.ErrLeadershipLost)
	case <-ctx.Done():
		return 0, ended(ctx.Err())
	}
}

// apply passes a command to Raft and returns the number in its answer. Only deletes are allowed
// without space.
func (s *Store) apply(ctx context.Context, at *seat, c *command) (uint64, error) {
	if c.Op != opDelete && !c.settles {
		if err := s.checkRoom(at); err != nil {
			return 0, err
		}
		if err := s.claim(ctx, at, c); err != nil {
			return 0, err
		}
		defer at.State.usage().settle(c.CallID)
	}
	if s.mark == nil {
		return s.propose(at, c)
	}
	number, err := uint64(0), error(errViewed)
	at.BeforeViews(*s.mark, func() { number, err = s.propose(at, c) })
	return number, err
}

func (s *Store) propose(at *seat, c *command) (uint64, error) {
	c.Now = at.State.host.Now().UnixNano()
	f := at.Raft.Apply(c.encode(), raftgroup.EnqueueTimeout)
	if err := f.Error(); err != nil {
		return 0, s.group.writeError(err)
	}
	a, _ := f.Response().(answer)
	return a.Number, a.err()
}

// checkRoom returns an error if the disks have no room for a write. The catalog of contents in S3
// may use a part of the reserve, because its entries let the disks drop files.
func (s *Store) checkRoom(at *seat) error {
	if s.provider == capability.BlobCatalog && (s.group.Room == nil || s.group.Room(0) == nil) {
		return nil
	}
	if err := s.group.Full(); err != nil {
		return err
	}
	if size := at.State.usage().all(); size > snapshotBytes/2 && s.group.Room != nil {
		if err := s.group.Room(size); err != nil { // without snapshots, the log would take the reserve
			return capability.Errorf(capability.Exhausted,
				"guests can only delete keys, because there is no room for their next snapshot: %w", err)
		}
	}
	return nil
}

// claim reserves the space for a write. If there is none, it first removes expired keys.
func (s *Store) claim(ctx context.Context, at *seat, c *command) error {
	for more := true; ; {
		grown, err := at.State.growth(c)
		if err != nil {
			return s.group.readError(err)
		}
		err = at.State.usage().claim(c.CallID, scope{c.Provider, c.Bucket}, grown, s.quota)
		if err == nil || !more {
			return ended(err)
		}
		more = sweep(ctx, at) // if it finds nothing, the upkeep may just have removed the keys
	}
}

// writeError returns the error for a write that Raft did not complete.
func (g *Group) writeError(err error) error {
	if errors.Is(err, raft.ErrEnqueueTimeout) {
		return capability.Errorf(capability.Unavailable, "the replicated keys are overloaded; retry later: %w", err)
	}
	e := g.NotLeader()
	return capability.Errorf(capability.Unavailable, "the write was interrupted (%v) and may have taken effect: %w", err, e)
}

// ended converts an error to a capability error. nil stays nil.
func ended(err error) error {
	if e := capability.FromError(err); e != nil {
		return e
	}
	return nil
}
