package kv

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

// pool returns the connections to a server.
func (e *redisEngine) pool(addr string) (*redis.Pool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil, errStopped
	}
	if p := e.pools[addr]; p != nil {
		return p, nil
	}
	b := e.backend
	options := []redis.DialOption{
		redis.DialDatabase(b.Database), redis.DialUsername(b.User), redis.DialPassword(b.Password),
	}
	if b.Scheme == "rediss" {
		options = append(options, redis.DialUseTLS(true), redis.DialTLSConfig(&tls.Config{MinVersion: tls.VersionTLS12}))
	}
	e.pools[addr] = &redis.Pool{
		MaxActive: redisConns, Wait: true, MaxIdle: redisIdle, IdleTimeout: redisKeep,
		DialContext: func(ctx context.Context) (redis.Conn, error) { return redis.DialContext(ctx, "tcp", addr, options...) },
		TestOnBorrowContext: func(ctx context.Context, c redis.Conn, last time.Time) error {
			if time.Since(last) < redisTry {
				return nil
			}
			_, err := redis.DoContext(c, ctx, "PING")
			return err
		},
	}
	return e.pools[addr], nil
}

// do makes a call on the server that has a key. It repeats the call only if a server has rejected
// it: as a server of a cluster that doesn't have the key, or as a replica. After a failover, new
// connections may lead to the new primary.
func (e *redisEngine) do(ctx context.Context, key string, call func(c redis.Conn, addr string) error) error {
	slot := redisSlot(key)
	addr, _ := e.owner(slot)
	app, ask := share.AppIn(ctx), false
	for hop := 1; ; hop++ {
		if !e.conns.Take(ctx, addr, app) {
			return ctx.Err()
		}
		pool, err := e.pool(addr)
		if err != nil {
			e.conns.Give(addr, app)
			return err
		}
		broken, err := redisCall(ctx, pool, ask, func(c redis.Conn) error { return call(c, addr) })
		e.conns.Give(addr, app)
		said, _ := errors.AsType[redis.Error](err)
		switch to := strings.Fields(string(said)); {
		case broken:
			e.leave(addr, pool) // if one connection is dead, the others are, too
			return err
		case len(to) == 3 && (to[0] == "MOVED" || to[0] == "ASK"):
			addr, ask = redisAddr(to[2], addr), to[0] == "ASK"
			if !ask {
				e.learn(slot, addr)
			}
		case redisSays(err, "READONLY"):
			e.leave(addr, pool)
			hop = max(hop, redisHops-1) // once more
		case redisSays(err, "TRYAGAIN"): // the slot is moving, and its server has only some of the keys
			select {
			case <-time.After(redisPause):
				addr, _ = e.owner(slot)
				ask, hop = false, 0
			case <-ctx.Done():
				return err
			}
		default:
			return err
		}
		if hop == redisHops {
			return err
		}
	}
}

// redisCall makes a call on one connection. It reports whether the connection is broken, unless the
// caller gave up.
func redisCall(ctx context.Context, pool *redis.Pool, ask bool, call func(c redis.Conn) error) (broken bool, err error) {
	c, err := pool.GetContext(ctx)
	if err != nil {
		_, dialed := errors.AsType[*net.OpError](err) // else, all connections are in use
		return dialed, err
	}
	defer c.Close()
	if with, ok := c.(redis.ConnWithContext); ok && ask {
		err = call(redisAsking{with})
	} else {
		err = call(c)
	}
	return c.Err() != nil && !errors.Is(err, context.Canceled), err
}

// redisAsking is a connection to a server that is about to take over a slot. It must be told before
// each command that it is meant.
type redisAsking struct{ redis.ConnWithContext }

// DoContext implements [redis.ConnWithContext].
func (a redisAsking) DoContext(ctx context.Context, command string, args ...any) (any, error) {
	if _, err := a.ConnWithContext.DoContext(ctx, "ASKING"); err != nil {
		return nil, err
	}
	return a.ConnWithContext.DoContext(ctx, command, args...)
}

// redisSlots is the number of slots in each cluster.
const redisSlots = 16384

// redisSlot returns the slot of a key in a cluster: the CRC-16 of the text in the first braces.
func redisSlot(key string) uint16 {
	_, tag, _ := strings.Cut(key, "{")
	tag, _, _ = strings.Cut(tag, "}")
	var crc uint16
	for _, b := range []byte(tag) {
		crc ^= uint16(b) << 8
		for range 8 {
			if carry := crc&0x8000 != 0; carry {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return crc % redisSlots
}

// redisAddr returns the address in a redirection. Without a host, it is that of the server that
// sent it.
func redisAddr(to, from string) string {
	colon := strings.LastIndexByte(to, ':')
	host, port := to[:max(colon, 0)], to[colon+1:]
	if host == "" {
		host, _, _ = net.SplitHostPort(from)
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), port)
}

// owner returns the server to ask for a slot, and whether it is known to have the slot.
func (e *redisEngine) owner(slot uint16) (addr string, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if addr, known = e.owners[slot]; known {
		return addr, true
	}
	return e.servers[0], false
}

func (e *redisEngine) learn(slot uint16, addr string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.owners[slot] = addr
	if !slices.Contains(e.servers, addr) {
		e.servers = append(e.servers, addr)
	}
}

// leave makes later calls use other servers, and new connections to this one. Calls in progress go
// on.
func (e *redisEngine) leave(addr string, pool *redis.Pool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.pools[addr] != pool {
		return // another call has done so
	}
	delete(e.pools, addr)
	_ = pool.Close() // never fails
	maps.DeleteFunc(e.owners, func(_ uint16, owner string) bool { return owner == addr })
	e.servers = slices.DeleteFunc(e.servers, func(server string) bool { return server == addr })
	if first := e.backend.Hosts[0]; !slices.Contains(e.servers, first) {
		e.servers = append(e.servers, first)
	}
}

// Close ends the connections.
func (e *redisEngine) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	for _, p := range e.pools {
		_ = p.Close() // never fails
	}
	return nil
}
