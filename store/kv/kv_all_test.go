//go:build all

package kv

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/relay"
)

func TestRedis(t *testing.T) {
	t.Parallel()
	conforms(t, "redis://"+startRedis(t).addr+"/3")
}

func TestEtcd(t *testing.T) {
	t.Parallel()
	conforms(t, "etcd://"+startEtcd(t).addr)
}

// While the server is down, calls fail in time. Afterwards, the keys are still there.
func TestEnginesReconnect(t *testing.T) {
	t.Parallel()
	redis, etcd, n := startRedis(t, "--appendfsync", "always"), startEtcd(t), startNATS(t, nil)
	for _, test := range []struct {
		url         string
		stop, start func()
	}{
		{"redis://" + redis.addr, redis.stop, redis.start},
		{"etcd://" + etcd.addr, etcd.stop, etcd.start},
		{n.url(), n.stop, n.start},
	} {
		t.Run(test.url[:4], func(t *testing.T) {
			t.Parallel()
			e := open(t, test.url, "kv")
			waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
			r, err := e.Set(t.Context(), "b", "k", []byte("v"), capability.SetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			test.stop()
			call := func(name string, do func(context.Context) error) {
				t.Helper()
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				began := time.Now()
				err := do(ctx)
				if s := capability.FromError(err); s == nil || s.Status != capability.Unavailable && s.Status != capability.Timeout {
					t.Errorf("%s without a server: %v", name, err)
				}
				if took := time.Since(began); took > 4*time.Second {
					t.Errorf("%s without a server took %s", name, took)
				}
			}
			call("get", func(ctx context.Context) error { _, err := e.Get(ctx, "b", "k"); return err })
			call("set", func(ctx context.Context) error {
				_, err := e.Set(ctx, "b", "other", nil, capability.SetOptions{})
				return err
			})
			call("list", func(ctx context.Context) error { _, _, err := e.List(ctx, "b", "", "", 1); return err })
			call("check", e.Check)
			test.start()
			waitFor(t, "the backend to be back", func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				return e.Check(ctx)
			})
			if got, err := e.Get(t.Context(), "b", "k"); err != nil || string(got.Value) != "v" || got.Revision != r {
				t.Errorf("after it came back: %q at %d, %v", got.Value, got.Revision, err)
			}
		})
	}
}

// If a host or firewall disappears, connections stay open without an answer.
func TestDeadConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	var work sync.WaitGroup
	for scheme, server := range map[string]string{
		"redis": startRedis(t).addr, "etcd": startEtcd(t).addr, "nats": strings.TrimPrefix(startNATS(t, nil).url(), "nats://"),
	} {
		path := relay.New(t, server)
		e := open(t, scheme+"://"+path.Addr, "kv")
		work.Go(func() { // most of the time, they wait
			var calls sync.WaitGroup
			for n := range redisIdle {
				calls.Go(func() {
					if _, err := e.Set(t.Context(), fmt.Sprint(n), "k", nil, capability.SetOptions{}); err != nil {
						t.Errorf("%s: %v", scheme, err)
					}
				})
			}
			calls.Wait()
			path.Silence()
			for began, failed := time.Now(), 0; ; failed++ {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				_, err := e.Set(ctx, "b", "k", nil, capability.SetOptions{})
				cancel()
				switch {
				case err == nil && failed == 0:
					t.Errorf("%s: the connections are not silent", scheme)
					return
				case err == nil:
					t.Logf("%s: %d calls failed", scheme, failed)
					return
				case time.Since(began) > patience:
					t.Errorf("%s: after %s: %v", scheme, patience, err)
					return
				}
			}
		})
	}
	work.Wait()
}

// A full server rejects writes with an error that says so, and its provider is reported as failing.
// Deletes work and make space.
func TestFullServer(t *testing.T) {
	t.Parallel()
	for scheme, start := range map[string]func(*testing.T) string{
		"etcd": func(t *testing.T) string { t.Helper(); return startEtcd(t, "--quota-backend-bytes", "4194304").addr },
		"nats": func(t *testing.T) string {
			t.Helper()
			n := startNATS(t, func(o *server.Options) { o.JetStreamMaxStore = 4 << 20 })
			return strings.TrimPrefix(n.url(), "nats://")
		},
	} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			e := open(t, scheme+"://"+start(t), "kv")
			waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
			var err error
			for _, size := range []int{512 << 10, 8 << 10, 0} {
				err = nil
				for n := 0; err == nil && n < 100; n++ {
					_, err = e.Set(t.Context(), "b", fmt.Sprint(size, n), make([]byte, size), capability.SetOptions{})
				}
			}
			if s := capability.FromError(err); s == nil || s.Status != capability.Exhausted || !strings.Contains(s.Message, "full") {
				t.Errorf("set: %v", err)
			}
			if s := capability.FromError(e.Check(t.Context())); s == nil || s.Status != capability.Exhausted {
				t.Errorf("check: %v", s)
			}
			if existed, err := e.Delete(t.Context(), "b", fmt.Sprint(512<<10, 0), nil); err != nil || !existed {
				t.Errorf("delete: %v, %v", existed, err)
			}
		})
	}
}

func TestPasswordsAreNeverInErrors(t *testing.T) {
	t.Parallel()
	const password = "p@ss/w:rd"
	redis := startRedis(t, "--requirepass", password)
	n := startNATS(t, func(o *server.Options) { o.Username, o.Password = "someone", password })
	hosts := map[string]string{"redis": redis.addr, "nats": strings.TrimPrefix(n.url(), "nats://")}
	users := map[string]string{"redis": "default", "nats": "someone"}
	for scheme, host := range hosts {
		good := open(t, scheme+"://"+users[scheme]+":p%40ss%2Fw%3Ard@"+host, "kv")
		waitFor(t, "the backend", func() error { return good.Check(t.Context()) })
		bad, err := Open(t.Context(), Config{Backend: parse(t, scheme+"://"+users[scheme]+":wr0ng@"+host), ProviderID: "kv"})
		if err != nil {
			if strings.Contains(err.Error(), "wr0ng") {
				t.Errorf("%s shows the password: %v", scheme, err)
			}
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, err = bad.Get(ctx, "b", "k")
		cancel()
		if s := capability.FromError(err); s == nil || s.Status != capability.Unavailable && s.Status != capability.Timeout {
			t.Errorf("%s with a wrong password: %v", scheme, err)
		}
		if err != nil && strings.Contains(err.Error(), "wr0ng") {
			t.Errorf("%s shows the password: %v", scheme, err)
		}
		_ = bad.Close()
	}
}
