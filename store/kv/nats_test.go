package kv

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/capability"
)

// An administrator may change the password on the server later than in the provider.
func TestNATSReconnectsOnceThePasswordIsRight(t *testing.T) {
	t.Parallel()
	n := startNATS(t, func(o *server.Options) { o.Username, o.Password = "someone", "other" })
	e := open(t, "nats://someone:s3cret@"+strings.TrimPrefix(n.url(), "nats://"), "kv")
	waitFor(t, "the third attempt", func() error {
		stats, err := n.server.Varz(nil)
		if err == nil && stats.TotalConnections < 3 {
			err = fmt.Errorf("%d attempts", stats.TotalConnections)
		}
		return err
	})
	if err := e.Check(t.Context()); err == nil {
		t.Error("a wrong password works")
	}
	n.stop()
	n.o.Password = "s3cret"
	n.start()
	waitFor(t, "the provider", func() error { return e.Check(t.Context()) })
}

func TestNATSReplicasCanBeChanged(t *testing.T) {
	t.Parallel()
	url := startNATSCluster(t)[0].url()
	for n, test := range []struct {
		option string
		want   int
	}{{"", 1}, {"?replicas=3", 3}, {"", 3}, {"?replicas=1", 1}} {
		e := open(t, url+test.option, "kv")
		waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
		js := e.(*uniform).Engine.(*natsEngine).js
		s, err := js.Stream(t.Context(), "KV_wasmatrix_kv")
		if err != nil {
			t.Fatal(err)
		}
		if got := s.CachedInfo().Config.Replicas; got != test.want {
			t.Errorf("%q: %d replicas, want %d", test.option, got, test.want)
		}
		waitFor(t, "the keys", func() error { // the servers may be choosing another leader
			sum, err := e.Increment(t.Context(), "b", "k", 1)
			if err == nil && sum < int64(n+1) {
				t.Errorf("%q: the number was lost", test.option)
			}
			return err
		})
	}
}

// The keys stay available if the server can't have as many replicas as the backend asks for.
func TestNATSWithoutEnoughServers(t *testing.T) {
	t.Parallel()
	url := startNATS(t, nil).url()
	e := open(t, url, "kv")
	waitFor(t, "the backend", func() error { return e.Check(t.Context()) })
	e = open(t, url+"?replicas=3", "kv")
	waitFor(t, "a write", func() error {
		_, err := e.Set(t.Context(), "b", "k", nil, capability.SetOptions{})
		return err
	})
	if err := e.Check(t.Context()); err == nil || !strings.Contains(err.Error(), "on 3 servers instead of 1") {
		t.Errorf("check: %v", err)
	}
}
