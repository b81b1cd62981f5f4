//go:build all

package kv

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/gomodule/redigo/redis"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/relay"
)

// admin returns a client for commands that an administrator gives.
func admin(t *testing.T, server *process) redis.Conn {
	t.Helper()
	c, err := redis.Dial("tcp", server.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func do(t *testing.T, c redis.Conn, command string, args ...any) any {
	t.Helper()
	answer, err := c.Do(command, args...)
	if err != nil {
		t.Fatalf("%s %v: %v", command, args, err)
	}
	return answer
}

// startRedisCluster returns three servers that share all slots.
func startRedisCluster(t *testing.T) []*process {
	t.Helper()
	servers := make([]*process, 3)
	buses := make([]string, len(servers))
	for n := range servers {
		_, buses[n], _ = net.SplitHostPort(freeport.Addr(t))
		servers[n] = startRedis(t, "--cluster-enabled", "yes", "--cluster-port", buses[n])
	}
	for n, s := range servers {
		c := admin(t, s)
		do(t, c, "cluster", "addslotsrange", n*redisSlots/len(servers), (n+1)*redisSlots/len(servers)-1)
		do(t, c, "cluster", "set-config-epoch", n+1)
		if n > 0 {
			host, port, _ := net.SplitHostPort(servers[0].addr)
			do(t, c, "cluster", "meet", host, port, buses[0])
		}
	}
	for _, s := range servers {
		c := admin(t, s)
		waitFor(t, "the cluster", func() error {
			info, err := redis.String(c.Do("cluster", "info"))
			if err != nil || strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_known_nodes:3") {
				return err
			}
			return errors.New(info)
		})
	}
	return servers
}

func TestRedisCluster(t *testing.T) {
	t.Parallel()
	servers := startRedisCluster(t)
	url := "redis://" + servers[0].addr
	t.Run("Conformance", func(t *testing.T) { conforms(t, url) })
	e := open(t, url, "kv")
	for n := range 30 {
		if _, err := e.Set(t.Context(), fmt.Sprint("bucket", n), "k", nil, capability.SetOptions{}); err != nil {
			t.Errorf("bucket %d: %v", n, err)
		}
	}
	for _, s := range servers {
		if do(t, admin(t, s), "dbsize") == int64(0) {
			t.Error("a server has no keys")
		}
		if err := e.Check(t.Context()); err != nil {
			t.Errorf("check: %v", err)
		}
		do(t, admin(t, s), "config", "set", "maxmemory", 1)
		if err := e.Check(t.Context()); capability.FromError(err).Status != capability.Exhausted {
			t.Errorf("check while one server is full: %v", err)
		}
		do(t, admin(t, s), "config", "set", "maxmemory", 0)
	}
}

// A slot moves key by key. Reads must follow each key, and scripts wait until all have arrived.
func TestRedisClusterMovesASlot(t *testing.T) {
	t.Parallel()
	servers := startRedisCluster(t)
	e := open(t, "redis://"+servers[0].addr, "kv")
	from, to := admin(t, servers[0]), admin(t, servers[1])
	var bucket, key string
	slot := uint16(redisSlots - 1)
	for n := 0; int(slot) >= redisSlots/len(servers); n++ { // until it is the first server's
		bucket = fmt.Sprint("b", n)
		key = e.(*uniform).Engine.(*redisEngine).keys(bucket, "{k}")[0]
		slot = redisSlot(key)
		if want := do(t, from, "cluster", "keyslot", key); want != int64(slot) {
			t.Fatalf("%s has slot %d, want %d", key, slot, want)
		}
	}
	source, target := do(t, from, "cluster", "myid"), do(t, to, "cluster", "myid")
	do(t, to, "cluster", "setslot", slot, "importing", source)
	do(t, from, "cluster", "setslot", slot, "migrating", target)
	do(t, to, "asking")
	do(t, to, "hset", key, "v", 5, "r", 7)
	if got, err := e.Get(t.Context(), bucket, "{k}"); err != nil || string(got.Value) != "5" {
		t.Errorf("a key that has moved: %q, %v", got.Value, err)
	}
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		if sum, err := e.Increment(t.Context(), bucket, "{k}", 1); err != nil || sum != 6 {
			t.Errorf("an increment meanwhile: %d, %v", sum, err)
		}
	}()
	waitFor(t, "a rejected script", func() error {
		if stats, err := redis.String(to.Do("info", "errorstats")); err != nil || !strings.Contains(stats, "TRYAGAIN") {
			return fmt.Errorf("%q, %w", stats, err)
		}
		return nil
	})
	do(t, to, "cluster", "setslot", slot, "node", target)
	do(t, from, "cluster", "setslot", slot, "node", target)
	<-moved
}

func TestRedisClusterLosesItsFirstServer(t *testing.T) {
	t.Parallel()
	servers := startRedisCluster(t)
	_, bus, _ := net.SplitHostPort(freeport.Addr(t))
	spare := startRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
	first, c := admin(t, servers[0]), admin(t, spare)
	host, port, _ := net.SplitHostPort(spare.addr)
	do(t, first, "cluster", "meet", host, port, bus)
	id := do(t, first, "cluster", "myid")
	waitFor(t, "the replica", func() error { _, err := c.Do("cluster", "replicate", id); return err })
	e := open(t, "redis://"+servers[0].addr, "kv")
	waitFor(t, "all servers", func() error { return e.Check(t.Context()) })
	works := func() error {
		for n := range 10 {
			if _, err := e.Increment(t.Context(), fmt.Sprint(n), "k", 1); err != nil {
				return err
			}
		}
		return e.Check(t.Context())
	}
	if err := works(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "replication", func() error {
		if n := do(t, first, "wait", 1, 1000); n != int64(1) {
			return fmt.Errorf("%d replicas", n)
		}
		return nil
	})
	servers[0].stop()
	do(t, c, "cluster", "failover", "takeover")
	waitFor(t, "the new primary", works)
}

// A managed Redis keeps its address after a failover, and the old primary keeps its connections.
func TestRedisFailover(t *testing.T) {
	t.Parallel()
	old, next := startRedis(t), startRedis(t)
	was, is := admin(t, old), admin(t, next)
	follow := func(c redis.Conn, primary string) {
		host, port, _ := net.SplitHostPort(primary)
		do(t, c, "replicaof", host, port)
	}
	follow(is, old.addr)
	address := relay.New(t, old.addr)
	e := open(t, "redis://"+address.Addr, "kv")
	var calls sync.WaitGroup
	for n := range redisIdle {
		calls.Go(func() {
			if _, err := e.Set(t.Context(), "b", fmt.Sprint(n), []byte("v"), capability.SetOptions{}); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	before, err := e.Increment(t.Context(), "b", "n", 1)
	if err != nil {
		t.Fatal(err)
	}
	if n := do(t, was, "wait", 1, patience.Milliseconds()); n != int64(1) {
		t.Fatalf("%d replicas", n)
	}

	do(t, is, "replicaof", "no", "one")
	follow(was, next.addr)
	err = e.Check(t.Context())
	if s := capability.FromError(err); s == nil || s.Status != capability.Unavailable || !strings.Contains(s.Message, "replica") {
		t.Errorf("check of a replica: %v", err)
	}
	address.Redirect(next.addr)
	for n := range int64(2 * redisIdle) {
		if sum, err := e.Increment(t.Context(), "b", "n", 1); err != nil || sum != before+n+1 {
			t.Fatalf("increment %d after the failover: %d, %v", n, sum, err)
		}
	}
	if err := e.Check(t.Context()); err != nil {
		t.Errorf("check after the failover: %v", err)
	}
}

func TestFullRedis(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	e := open(t, "redis://"+server.addr, "kv")
	set := func() error { _, err := e.Set(t.Context(), "b", "k", nil, capability.SetOptions{}); return err }
	if err := set(); err != nil {
		t.Fatal(err)
	}
	do(t, admin(t, server), "config", "set", "maxmemory", 1)
	_, increment := e.Increment(t.Context(), "b", "n", 1)
	for name, err := range map[string]error{"set": set(), "increment": increment, "check": e.Check(t.Context())} {
		if s := capability.FromError(err); s == nil || s.Status != capability.Exhausted || !strings.Contains(s.Message, "maxmemory") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if existed, err := e.Delete(t.Context(), "b", "k", nil); err != nil || !existed {
		t.Errorf("delete: %v, %v", existed, err)
	}
	do(t, admin(t, server), "config", "set", "maxmemory", 0)
	if err := errors.Join(set(), e.Check(t.Context())); err != nil {
		t.Errorf("with more memory: %v", err)
	}
}

// A revision must never be used twice, or a conditional write could replace a value that its writer
// has not seen.
func TestRedisRevisionsOutliveTheirCounter(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	c := admin(t, server)
	e := open(t, "redis://"+server.addr, "kv")
	const counter = "wasmatrix:{kv:b}:last"
	// What the first version has stored.
	do(t, c, "set", counter, 41)
	do(t, c, "hset", "wasmatrix:{kv:b}:k:a", "v", "x", "r", 41)
	last := uint64(41)
	for range 3 {
		r, err := e.Set(t.Context(), "b", "a", nil, at(last))
		if err != nil || r <= last {
			t.Fatalf("revision %d after %d, %v", r, last, err)
		}
		// The first version increments the counter.
		if n := do(t, c, "incr", counter).(int64); uint64(n) <= r {
			t.Fatalf("another node's revision is %d after %d", n, r)
		}
		last = r
	}
	do(t, c, "del", counter)
	if r, err := e.Set(t.Context(), "b", "a", nil, at(last)); err != nil || r <= last || r > math.MaxInt64 {
		t.Errorf("revision %d after %d and the loss of the counter, %v", r, last, err)
	}
}

func at(revision uint64) capability.SetOptions { return capability.SetOptions{IfRevision: &revision} }

func TestRedisThatEvictsKeysFails(t *testing.T) {
	t.Parallel()
	server := startRedis(t, "--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")
	e := open(t, "redis://"+server.addr, "kv")
	if err := e.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	for n := range 100 {
		if _, err := e.Set(t.Context(), "b", fmt.Sprint(n), make([]byte, 100<<10), capability.SetOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := e.Check(context.Background()); err == nil || !strings.Contains(err.Error(), "maxmemory-policy") {
		t.Errorf("check: %v", err)
	}
}

func TestRedisUserNeedsNoRightToAskForInfo(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	do(t, admin(t, server), "ACL", "SETUSER", "default", "-info")
	if err := open(t, "redis://"+server.addr, "kv").Check(t.Context()); err != nil {
		t.Error(err)
	}
}
