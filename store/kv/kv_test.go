package kv

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/store/kv/kvtest"
)

func parse(t *testing.T, url string) capability.Backend {
	t.Helper()
	b, err := capability.ParseBackend(capability.TypeKV, url)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func open(t *testing.T, url, provider string) Engine {
	t.Helper()
	e, err := Open(t.Context(), Config{Backend: parse(t, url), ProviderID: provider})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return e
}

func conforms(t *testing.T, url string) {
	t.Helper()
	kvtest.Run(t, func(t *testing.T, provider string) capability.KV {
		t.Helper()
		e := open(t, url, provider)
		waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
		return e
	})
}

func TestMemory(t *testing.T) {
	t.Parallel()
	conforms(t, "memory:")
}

func TestNATS(t *testing.T) {
	t.Parallel()
	conforms(t, startNATS(t, nil).url())
}

// Before 2.11, NATS can't remove expired messages. Buckets from such servers are used as they are.
func TestNATSWithoutMessageTTL(t *testing.T) {
	t.Parallel()
	n := startNATS(t, nil)
	conn, err := nats.Connect(n.url())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	kvtest.Run(t, func(t *testing.T, provider string) capability.KV {
		t.Helper()
		if _, err := js.CreateKeyValue(
			t.Context(), jetstream.KeyValueConfig{Bucket: "wasmatrix_" + escape(provider, '_', "-")},
		); err != nil {
			t.Fatal(err)
		}
		return open(t, n.url(), provider)
	})
}

func waitFor(t *testing.T, what string, unmet func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for {
		err := unmet()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %s for %s: %v", patience, what, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// An unreachable server doesn't prevent opening the engine.
func TestOpenNeedsNoServer(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"redis", "nats", "etcd"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			e := open(t, scheme+"://someone:s3cret@"+freeport.Addr(t), "kv")
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := e.Check(ctx)
			if s := capability.FromError(err); s == nil || s.Status != capability.Unavailable && s.Status != capability.Timeout {
				t.Errorf("check: %v", err)
			}
			if strings.Contains(fmt.Sprintf("%v %+v", err, err), "s3cret") {
				t.Errorf("the password is shown: %v", err)
			}
		})
	}
}

func TestSilentServer(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	for _, scheme := range []string{"redis", "nats", "etcd"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			backend := parse(t, scheme+"://someone:s3cret@"+ln.Addr().String())
			e, err := Open(t.Context(), Config{Backend: backend, ProviderID: "kv"})
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			began := time.Now()
			_, err = e.Get(ctx, "b", "k")
			if s := capability.FromError(err); s == nil || s.Status != capability.Unavailable && s.Status != capability.Timeout {
				t.Errorf("get: %v", err)
			}
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("it took %s", took)
			}
		})
	}
}

func TestMemoryObeysItsQuota(t *testing.T) {
	t.Parallel()
	kvtest.Quota(t, func(providerID string, quota capability.Quota) capability.KV { return newMemory(providerID, quota) })
}
