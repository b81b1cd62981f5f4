package kv

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Config configures an [Engine].
type Config struct {
	Backend capability.Backend
	// Providers of different ids don't see each other's keys.
	ProviderID string
	// Quota limits a memory engine. The servers of the other engines have limits of their own.
	// Default [capability.DefaultQuota].
	Quota capability.Quota

	Log *slog.Logger
}

// Engine stores keys and values. Its arguments were checked by a [capability.Session].
type Engine interface {
	capability.KV
	// Check asks the backend whether it works. It is cheap enough to be called every few seconds.
	Check(ctx context.Context) error
	Close() error
}

// Open returns the engine of a backend. It doesn't need the backend's server: while that is
// unreachable, calls fail.
func Open(ctx context.Context, cfg Config) (Engine, error) {
	if cfg.Quota == (capability.Quota{}) {
		cfg.Quota = capability.DefaultQuota
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	var e Engine
	var err error
	switch cfg.Backend.Scheme {
	case "memory":
		e = newMemory(cfg.ProviderID, cfg.Quota)
	case "redis", "rediss":
		e = openRedis(cfg)
	case "nats":
		e, err = openNATS(cfg)
	case "etcd":
		e = openEtcd(cfg)
	default:
		err = fmt.Errorf("no engine for this backend")
	}
	if err != nil {
		return nil, wrap(ctx, cfg.Backend, err)
	}
	return &uniform{Engine: e, backend: cfg.Backend}, nil
}

// uniform adds to an engine what all have in common: reads are retried once, and every error is a
// [capability.Error].
type uniform struct {
	Engine

	backend capability.Backend
}

// retry makes a call that only reads. If the backend is unreachable, it tries once more: an idle
// connection may have been closed.
func (u *uniform) retry(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return wrap(ctx, u.backend, ctx.Err())
	}
	err := wrap(ctx, u.backend, call())
	if e := capability.FromError(err); e != nil && e.Status == capability.Unavailable && ctx.Err() == nil {
		err = wrap(ctx, u.backend, call())
	}
	return err
}

// once makes a call that writes.
func (u *uniform) once(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return wrap(ctx, u.backend, ctx.Err())
	}
	return wrap(ctx, u.backend, call())
}

// Check implements [Engine].
func (u *uniform) Check(ctx context.Context) error {
	return u.retry(ctx, func() error { return u.Engine.Check(ctx) })
}

// Get implements [capability.KV].
func (u *uniform) Get(ctx context.Context, bucket, key string) (e capability.Entry, err error) {
	err = u.retry(ctx, func() (err error) {
		e, err = u.Engine.Get(ctx, bucket, key)
		return err
	})
	return e, err
}

// Exists implements [capability.KV].
func (u *uniform) Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error) {
	err = u.retry(ctx, func() (err error) {
		revision, ok, err = u.Engine.Exists(ctx, bucket, key)
		return err
	})
	return revision, ok, err
}

// Set implements [capability.KV].
func (u *uniform) Set(
	ctx context.Context, bucket, key string, value []byte, o capability.SetOptions,
) (revision uint64, err error) {
	err = u.once(ctx, func() (err error) {
		revision, err = u.Engine.Set(ctx, bucket, key, value, o)
		return err
	})
	return revision, err
}

// Delete implements [capability.KV].
func (u *uniform) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	err = u.once(ctx, func() (err error) {
		existed, err = u.Engine.Delete(ctx, bucket, key, ifRevision)
		return err
	})
	return existed, err
}

// Increment implements [capability.KV].
func (u *uniform) Increment(ctx context.Context, bucket, key string, by int64) (sum int64, err error) {
	err = u.once(ctx, func() (err error) {
		sum, err = u.Engine.Increment(ctx, bucket, key, by)
		return err
	})
	return sum, err
}

// List implements [capability.KV].
func (u *uniform) List(ctx context.Context, bucket, prefix, after string, limit int) (keys []string, more bool, err error) {
	err = u.retry(ctx, func() (err error) {
		keys, more, err = u.Engine.List(ctx, bucket, prefix, after, limit)
		return err
	})
	return keys, more, err
}

// from returns the smallest key that a page can begin with.
func from(prefix, after string) string {
	if after != "" && after >= prefix {
		return after + "\x00"
	}
	return prefix
}

// cut shortens a list that may have one key too many to a page.
func cut(keys []string, limit int) (page []string, more bool) {
	if len(keys) > limit {
		return keys[:limit], true
	}
	return keys, false
}

// escape returns a unique form of a name with only letters, digits and the characters in plain. It
// replaces other bytes by mark and their hex value.
func escape(name string, mark byte, plain string) string {
	var b strings.Builder
	for _, c := range []byte(name) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte(plain, c) >= 0:
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, "%c%02x", mark, c)
		}
	}
	return b.String()
}
