//go:build all

package kv

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
)

func TestEtcdIsReachedWithoutProxy(t *testing.T) {
	t.Parallel()
	server := startEtcd(t)
	// Connections to this address reach the same host.
	e := open(t, "etcd://0.0.0.0:"+server.port(), "kv")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := e.Check(ctx); err != nil {
		t.Error(err)
	}
}

func etcdAdmin(t *testing.T, server *process) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{server.addr}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// The time of a lease begins again when the leader of etcd changes.
func TestEtcdKeysExpireDespiteChangesOfTheLeader(t *testing.T) {
	t.Parallel()
	server := startEtcd(t)
	e := openEtcd(Config{Backend: parse(t, "etcd://"+server.addr), ProviderID: "kv"}).(*etcdEngine)
	t.Cleanup(func() { _ = e.Close() })
	set := func(key string, ttl time.Duration) {
		if _, err := e.Set(t.Context(), "b", key, nil, capability.SetOptions{TTL: ttl}); err != nil {
			t.Fatal(err)
		}
	}
	set("replaced", time.Minute)
	set("replaced", time.Hour)
	set("long", time.Hour)
	set("kept", 0)
	set("short", time.Minute)
	if _, err := e.Increment(t.Context(), "b", "n", 1); err != nil {
		t.Fatal(err)
	}
	server.stop()
	server.start()
	e.clock = func() time.Time { return time.Now().Add(2 * time.Minute) }
	waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
	keys, _, err := e.List(t.Context(), "b", "", "", 10)
	if err != nil || len(keys) != 4 || keys[0] != "kept" || keys[1] != "long" || keys[2] != "n" || keys[3] != "replaced" {
		t.Errorf("after two minutes: %q, %v", keys, err)
	}
	if left, err := etcdAdmin(t, server).Leases(t.Context()); err != nil || len(left.Leases) != 2 {
		t.Errorf("%d leases, %v", len(left.Leases), err)
	}
}

// A user may have no other keys than those of the provider.
func TestEtcdWithAUser(t *testing.T) {
	t.Parallel()
	server := startEtcd(t)
	c, ctx := etcdAdmin(t, server), t.Context()
	_, err := c.RoleAdd(ctx, "keys")
	if err == nil {
		const first, last = "/wasmatrix.kv/", "/wasmatrix.kv0"
		_, err = c.RoleGrantPermission(ctx, "keys", first, last, clientv3.PermissionType(clientv3.PermReadWrite))
	}
	for user, role := range map[string]string{"root": "root", "guest": "keys"} {
		if err == nil {
			_, err = c.UserAdd(ctx, user, "s3cret")
		}
		if err == nil {
			_, err = c.UserGrantRole(ctx, user, role)
		}
	}
	if err == nil {
		_, err = c.AuthEnable(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	e := open(t, "etcd://guest:s3cret@"+server.addr, "kv")
	waitFor(t, "the backend", func() error { return e.Check(ctx) })
	for range 2 {
		if _, err := e.Set(ctx, "b", "k", nil, capability.SetOptions{TTL: time.Minute}); err != nil {
			t.Error(err)
		}
	}
	if err := open(t, "etcd://guest:wrong@"+server.addr, "kv").Check(ctx); err == nil {
		t.Error("a wrong password works")
	}
	if err := open(t, "etcd://guest:s3cret@"+freeport.Addr(t)+","+server.addr, "kv").Check(ctx); err != nil {
		t.Errorf("with one of two servers: %v", err)
	}
}
