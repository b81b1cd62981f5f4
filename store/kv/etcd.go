package kv

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// etcdEngine stores a key under /wasmatrix.kv/PROVIDER/BUCKET/KEY, with KEY unchanged. Revisions
// are those of etcd. Each key with a TTL has its own lease, which is revoked when the key is
// replaced or deleted.
//
// etcd restarts the time of all leases when its leader changes. So each lease also has a key below
// ~expires/ that says when it should end, and health checks revoke those that are overdue.
type etcdEngine struct {
	cfg    clientv3.Config
	prefix string
	clock  func() time.Time // time.Now, except in tests

	end     context.CancelFunc // ends the client and the attempt to create it
	opening singleflight.Group

	mu     sync.Mutex // guards what follows
	opened *clientv3.Client
	closed bool
}

const (
	etcdDial      = 5 * time.Second
	etcdKeepAlive = 10 * time.Second
	// etcd rejects longer leases.
	etcdLongestLease = 9_000_000_000 // seconds
	// A lease is revoked when it is overdue by this time, since clocks differ.
	etcdOverdue = 10 * time.Second
	// The most leases that a health check revokes.
	etcdRevoked = 100
)

func openEtcd(cfg Config) Engine {
	e := &etcdEngine{prefix: "/wasmatrix.kv/" + escape(cfg.ProviderID, '%', "-._") + "/", clock: time.Now}
	life, end := context.WithCancel(context.Background())
	e.end = end
	e.cfg = clientv3.Config{
		Context:   life,
		Endpoints: cfg.Backend.Hosts, Username: cfg.Backend.User, Password: cfg.Backend.Password,
		DialTimeout: etcdDial, DialKeepAliveTime: etcdKeepAlive, DialKeepAliveTimeout: etcdDial,
		DialOptions: []grpc.DialOption{grpc.WithNoProxy()}, // HTTPS_PROXY is for web requests
		Logger:      zap.NewNop(),                          // calls return the errors
	}
	return e
}

// client returns the client. With a password, creating it needs a reachable etcd.
func (e *etcdEngine) client(ctx context.Context) (*clientv3.Client, error) {
	if c, err := e.existing(); c != nil || err != nil {
		return c, err
	}
	created := e.opening.DoChan("", func() (any, error) {
		if c, err := e.existing(); c != nil || err != nil {
			return c, err
		}
		c, err := clientv3.New(e.cfg)
		if err != nil {
			return nil, err
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.closed {
			return nil, errors.Join(errStopped, c.Close())
		}
		e.opened = c
		return c, nil
	})
	select {
	case r := <-created:
		if r.Err != nil {
			return nil, r.Err
		}
		return r.Val.(*clientv3.Client), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// existing returns the client, or nil if there is none yet.
func (e *etcdEngine) existing() (*clientv3.Client, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil, errStopped
	}
	return e.opened, nil
}

// Close ends the connections.
func (e *etcdEngine) Close() error {
	e.mu.Lock()
	e.closed = true
	c := e.opened
	e.mu.Unlock()
	defer e.end()
	if c == nil {
		return nil
	}
	return c.Close()
}

func (e *etcdEngine) bucket(bucket string) string {
	return e.prefix + escape(bucket, '%', "-._") + "/"
}

func (e *etcdEngine) read(ctx context.Context, bucket, key string, o ...clientv3.OpOption) (*mvccpb.KeyValue, error) {
	c, err := e.client(ctx)
	if err != nil {
		return nil, err
	}
	got, err := c.Get(ctx, e.bucket(bucket)+key, o...)
	if err != nil || len(got.Kvs) == 0 {
		return nil, err
	}
	return got.Kvs[0], nil
}

// expires is the prefix of the keys that say when leases should end. No bucket has this name.
func (e *etcdEngine) expires() string { return e.prefix + "~expires/" }

// Check implements [Engine]. It asks for a write whose condition is never met: etcd rejects it if
// it couldn't write. It also revokes overdue leases.
func (e *etcdEngine) Check(ctx context.Context) error {
	c, err := e.client(ctx)
	if err != nil {
		return err
	}
	never := e.prefix + "~never"
	overdue := e.expires() + etcdTime(e.clock().Add(-etcdOverdue))
	done, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(never), ">", 0)).
		Then(clientv3.OpPut(never, "")).
		Else(clientv3.OpGet(e.expires(), clientv3.WithRange(overdue), clientv3.WithKeysOnly(), clientv3.WithLimit(etcdRevoked))).
		Commit()
	if err != nil {
		return err
	}
	for _, kv := range done.Responses[0].GetResponseRange().GetKvs() {
		if _, err := c.Revoke(ctx, clientv3.LeaseID(kv.Lease)); err != nil && !isLeaseGone(err) {
			return err
		}
	}
	return nil
}

// etcdTime returns a time as text that sorts like the time.
func etcdTime(t time.Time) string { return fmt.Sprintf("%016x", t.UnixMilli()) }

// Get implements [capability.KV].
func (e *etcdEngine) Get(ctx context.Context, bucket, key string) (capability.Entry, error) {
	kv, err := e.read(ctx, bucket, key)
	switch {
	case err != nil:
		return capability.Entry{}, err
	case kv == nil:
		return capability.Entry{}, capability.NoKey(bucket, key)
	}
	return capability.Entry{Value: kv.Value, Revision: uint64(kv.ModRevision)}, nil
}

// Exists implements [capability.KV].
func (e *etcdEngine) Exists(ctx context.Context, bucket, key string) (uint64, bool, error) {
	kv, err := e.read(ctx, bucket, key, clientv3.WithKeysOnly())
	return uint64(kv.GetModRevision()), kv != nil, err
}

// atRevision returns the condition that a key is at a revision, or doesn't exist for revision 0. It
// returns false if no key can have that revision.
func atRevision(key string, revision uint64) (clientv3.Cmp, bool) {
	return clientv3.Compare(clientv3.ModRevision(key), "=", int64(revision)), revision <= math.MaxInt64
}

// change carries out operations if the key is at a revision, and otherwise returns Conflict.
func change(
	ctx context.Context, c *clientv3.Client, key string, ifRevision *uint64, ops ...clientv3.Op,
) (*clientv3.TxnResponse, error) {
	var conditions []clientv3.Cmp
	if ifRevision != nil {
		condition, possible := atRevision(key, *ifRevision)
		if !possible {
			return nil, capability.Errorf(capability.Conflict, "the key is at a lower revision or doesn't exist")
		}
		conditions = append(conditions, condition)
	}
	done, err := c.Txn(ctx).If(conditions...).Then(ops...).Else(clientv3.OpGet(key, clientv3.WithKeysOnly())).Commit()
	if err != nil {
		return nil, err
	}
	if !done.Succeeded {
		if kvs := done.Responses[0].GetResponseRange().GetKvs(); len(kvs) > 0 {
			return nil, capability.WrongRevision(uint64(kvs[0].ModRevision))
		}
		return nil, capability.WrongRevision(0)
	}
	return done, nil
}

// Set implements [capability.KV].
func (e *etcdEngine) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	c, err := e.client(ctx)
	if err != nil {
		return 0, err
	}
	at := e.bucket(bucket) + key
	options := []clientv3.OpOption{clientv3.WithPrevKV()}
	var lease clientv3.LeaseID
	ops := make([]clientv3.Op, 1, 2)
	if o.TTL > 0 {
		seconds := min(int64(o.TTL/time.Second)+1, etcdLongestLease)
		if o.TTL%time.Second == 0 {
			seconds = min(int64(o.TTL/time.Second), etcdLongestLease)
		}
		granted, err := c.Grant(ctx, seconds)
		if err != nil {
			return 0, err
		}
		lease = granted.ID
		options = append(options, clientv3.WithLease(lease))
		end := fmt.Sprintf("%s%s/%x", e.expires(), etcdTime(e.clock().Add(min(o.TTL, longest))), lease)
		ops = append(ops, clientv3.OpPut(end, "", clientv3.WithLease(lease)))
	}
	ops[0] = clientv3.OpPut(at, string(value), options...)
	done, err := change(ctx, c, at, o.IfRevision, ops...)
	if err != nil {
		if capability.FromError(err).Status == capability.Conflict {
			revoke(ctx, c, lease)
		}
		return 0, err
	}
	revoke(ctx, c, clientv3.LeaseID(done.Responses[0].GetResponsePut().GetPrevKv().GetLease()))
	return uint64(done.Header.GetRevision()), nil
}

// revoke ends an unused lease. If that fails, the lease expires.
func revoke(ctx context.Context, c *clientv3.Client, lease clientv3.LeaseID) {
	if lease != clientv3.NoLease {
		_, _ = c.Revoke(ctx, lease)
	}
}

// Delete implements [capability.KV].
func (e *etcdEngine) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	c, err := e.client(ctx)
	if err != nil {
		return false, err
	}
	at := e.bucket(bucket) + key
	done, err := change(ctx, c, at, ifRevision, clientv3.OpDelete(at, clientv3.WithPrevKV()))
	if err != nil {
		return false, err
	}
	gone := done.Responses[0].GetResponseDeleteRange()
	for _, kv := range gone.GetPrevKvs() {
		revoke(ctx, c, clientv3.LeaseID(kv.GetLease()))
	}
	return gone.GetDeleted() > 0, nil
}

// Increment implements [capability.KV].
func (e *etcdEngine) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	c, err := e.client(ctx)
	if err != nil {
		return 0, err
	}
	at := e.bucket(bucket) + key
	for {
		old, err := e.read(ctx, bucket, key)
		if err != nil {
			return 0, err
		}
		text, options := []byte("0"), []clientv3.OpOption(nil)
		if old != nil {
			text = old.Value
			options = append(options, clientv3.WithLease(clientv3.LeaseID(old.Lease)))
		}
		sum, err := decimal.Add(text, by)
		if err != nil {
			return 0, capability.Errorf(capability.InvalidRequest, "%w", err)
		}
		revision := uint64(old.GetModRevision())
		_, err = change(ctx, c, at, &revision, clientv3.OpPut(at, strconv.FormatInt(sum, 10), options...))
		if err == nil {
			return sum, nil
		}
		if status := capability.FromError(err).Status; status != capability.Conflict && !isLeaseGone(err) {
			return 0, err
		}
	}
}

// List implements [capability.KV].
func (e *etcdEngine) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
	c, err := e.client(ctx)
	if err != nil {
		return nil, false, err
	}
	b := e.bucket(bucket)
	got, err := c.Get(ctx, b+from(prefix, after), clientv3.WithRange(clientv3.GetPrefixRangeEnd(b+prefix)),
		clientv3.WithKeysOnly(), clientv3.WithLimit(int64(limit)+1))
	if err != nil {
		return nil, false, err
	}
	keys := make([]string, 0, len(got.Kvs))
	for _, kv := range got.Kvs {
		if len(kv.Key) < len(b) {
			return nil, false, fmt.Errorf("etcd returned a key outside the bucket")
		}
		keys = append(keys, string(kv.Key[len(b):]))
	}
	keys, more := cut(keys, limit)
	return keys, more, nil
}

// isLeaseGone reports whether the lease of a key expired after the key was read.
func isLeaseGone(err error) bool { return errors.Is(err, rpctypes.ErrLeaseNotFound) }
