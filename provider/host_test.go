package provider

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCallLocalProvider(t *testing.T) {
	a := newSite(t, "a", nil)
	if wrong := a.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, a)); len(wrong) > 0 {
		t.Fatalf("wrong: %v", wrong)
	}
	s := a.session("cache", "kv", "kv:read", "kv:write")
	if _, err := s.Set(t.Context(), "cache", "", "k", []byte("v"), capability.SetOptions{}); err != nil {
		t.Fatal(err)
	}
	e, err := s.Get(t.Context(), "cache", "", "k")
	if err != nil || string(e.Value) != "v" {
		t.Fatalf("%v, %v", e, err)
	}
}

func TestUnavailableProviders(t *testing.T) {
	a := newSite(t, "a", nil)
	stopped := running("stopped", "kv", "memory:")
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	newer := running("newer", "kv", "quantum:") // as from a newer version
	away := running("away", "kv", "memory:", "timeout", "100ms")
	req := tableOf(1, []*pb.Provider{stopped, newer, away}, a)
	req.Places["away"] = nil
	wrong := a.Set(req)
	if len(wrong) != 1 || wrong["newer"] == "" {
		t.Fatalf("wrong: %v", wrong)
	}
	for id, want := range map[string]capability.Status{
		"stopped": capability.Unavailable, "newer": capability.Unavailable, "away": capability.Unavailable,
		"gone": capability.UnknownGrant,
	} {
		endsEarly(t, "a call to "+id, func() {
			_, err := a.session(id, "kv", "kv:read").Get(t.Context(), id, "", "k")
			wantStatus(t, err, want)
		})
	}
}

// endsEarly checks that a call doesn't wait for the default timeout. It repeats a slow call,
// because the machine may have been busy.
func endsEarly(t *testing.T, what string, call func()) {
	t.Helper()
	within(t, 30*time.Second, what+" to end early", func() error {
		began := time.Now()
		call()
		return unequal("early", time.Since(began) < capability.DefaultTimeout/2, true)
	})
}

// look reads a missing key.
func look(t *testing.T, s *capability.Session) error {
	t.Helper()
	_, _, err := s.Exists(t.Context(), "cache", "", "k")
	return err
}

// opener opens engines, counts them, and fails as often as configured.
type opener struct {
	Engines

	opened, closed, failures atomic.Int32
}

func (o *opener) open(ctx context.Context, d Definition) (Engine, error) {
	if o.failures.Add(-1) >= 0 {
		return Engine{}, errors.New("its backend is away")
	}
	e, err := o.Open(ctx, d)
	o.opened.Add(1)
	shut := e.Close
	e.Close = func() error {
		o.closed.Add(1)
		return shut()
	}
	return e, err
}

func newOpener(a *site) *opener { return &opener{Engines: Engines{NodeName: "a", Log: a.cfg.Log}} }

func TestUnreachableBackendIsRetried(t *testing.T) {
	a := newSite(t, "a", nil)
	o := newOpener(a)
	o.failures.Store(3)
	a.cfg.Open = o.open
	req := tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, a)
	if wrong := a.Set(req); wrong["cache"] == "" {
		t.Fatal("the backend is unreachable, but no failure is reported")
	}
	s := a.session("cache", "kv", "kv:read")
	err := look(t, s)
	wantStatus(t, err, capability.Unavailable)
	within(t, 10*time.Second, "the provider to run", func() error { return unequal("what is wrong", a.failures()["cache"], "") })
	err = look(t, s)
	wantStatus(t, err, capability.OK)
}

func TestOnlyChangedProvidersAreReopened(t *testing.T) {
	a := newSite(t, "a", nil)
	o := newOpener(a)
	a.cfg.Open = o.open
	cache := running("cache", "kv", "memory:")
	a.Set(tableOf(1, []*pb.Provider{cache}, a))
	again := proto.CloneOf(cache)
	again.Revision++
	a.Set(tableOf(2, []*pb.Provider{again, running("other", "kv", "memory:")}, a))
	if opened, closed := o.opened.Load(), o.closed.Load(); opened != 2 || closed != 0 {
		t.Fatalf("%d engines were opened and %d closed, want 2 and 0", opened, closed)
	}
	changed := running("cache", "kv", "memory:", "timeout", "1s")
	a.Set(tableOf(3, []*pb.Provider{changed}, a))
	if opened, closed := o.opened.Load(), o.closed.Load(); opened != 3 || closed != 2 {
		t.Fatalf("%d engines were opened and %d closed, want 3 and 2", opened, closed)
	}
}

func TestOldTablesAreIgnored(t *testing.T) {
	a := newSite(t, "a", nil)
	cache := []*pb.Provider{running("cache", "kv", "memory:")}
	a.Set(tableOf(2, cache, a))
	a.Set(tableOf(1, nil, a))
	late := tableOf(9, nil, a)
	late.Fence.Term = 0
	a.Set(late)
	err := look(t, a.session("cache", "kv", "kv:read"))
	wantStatus(t, err, capability.OK)
	next := tableOf(1, nil, a)
	next.Fence.Term = 2
	a.Set(next)
	err = look(t, a.session("cache", "kv", "kv:read"))
	wantStatus(t, err, capability.UnknownGrant)
}

func TestProvidersAreRestoredAfterRestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "providers")
	remembers := func(c *Config) { c.Path = path }
	a := newSite(t, "a", remembers)
	a.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, a))
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%v, %v: others may read the secrets in it", info, err)
	}
	b := newSite(t, "a", remembers)
	within(t, 5*time.Second, "the provider to run", func() error {
		err := look(t, b.session("cache", "kv", "kv:read"))
		return err
	})
	if err := os.WriteFile(path, []byte("\xff\xff damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newSite(t, "a", remembers)
	err = look(t, c.session("cache", "kv", "kv:read"))
	wantStatus(t, err, capability.UnknownGrant)
	c.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, c))
	err = look(t, c.session("cache", "kv", "kv:read"))
	wantStatus(t, err, capability.OK)
}

// The leader sends the table to all nodes every few seconds, and each write waits for the disk.
func TestUnchangedProvidersAreNotWrittenAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "providers")
	a := newSite(t, "a", func(c *Config) { c.Path = path })
	var files []os.FileInfo
	cache, other := running("cache", "kv", "memory:"), running("other", "kv", "memory:")
	for n, providers := range [][]*pb.Provider{{cache}, {cache}, {cache, other}} {
		a.Set(tableOf(uint64(n+1), providers, a))
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, info)
	}
	if !os.SameFile(files[0], files[1]) {
		t.Error("the same table was written again")
	}
	if os.SameFile(files[1], files[2]) {
		t.Error("a changed table was not written")
	}
}

// Stopping a provider ends its calls at once and doesn't affect other providers.
func TestProviderStoppedDuringCall(t *testing.T) {
	a := newSite(t, "a", nil)
	slow := &slowKV{let: make(chan struct{})}
	open := a.cfg.Open
	a.cfg.Open = func(ctx context.Context, d Definition) (Engine, error) {
		e, err := open(ctx, d)
		if d.ID == "slow" {
			slow.KV, e.Calls, e.Prompt = e.Calls.(capability.KV), slow, false
		}
		return e, err
	}
	both := []*pb.Provider{running("slow", "kv", "memory:", "timeout", "1m"), running("cache", "kv", "memory:")}
	a.Set(tableOf(1, both, a))
	done := make(chan error, 1)
	go func() {
		_, err := a.session("slow", "kv", "kv:read", "kv:write").Increment(t.Context(), "slow", "", "n", 1)
		done <- err
	}()
	within(t, 5*time.Second, "the call to be under way", func() error { return unequal("calls", slow.asked.Load(), 1) })
	stopped := proto.CloneOf(both[0])
	stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
	a.Set(tableOf(2, []*pb.Provider{stopped, both[1]}, a))
	select {
	case err := <-done:
		wantStatus(t, err, capability.Unavailable)
	case <-time.After(10 * time.Second):
		t.Fatal("the call still waits after its provider was stopped")
	}
	wantStatus(t, look(t, a.session("cache", "kv", "kv:read")), capability.OK)
}

// A node that shut down once told the others that their provider doesn't exist, which they don't
// retry.
func TestProvidersOfAClosedHostAreOnlyUnavailable(t *testing.T) {
	a := newSite(t, "a", nil)
	a.Set(tableOf(1, []*pb.Provider{running("cache", "kv", "memory:")}, a))
	a.Close()
	wantStatus(t, look(t, a.session("cache", "kv", "kv:read")), capability.Unavailable)
}

// Instances keep their subscriptions when a provider is stopped, started or changed.
func TestSubscriptionsSurviveChangesOfTheProvider(t *testing.T) {
	for _, at := range []string{"this node", "another node"} {
		t.Run(at, func(t *testing.T) {
			a, b := newSite(t, "a", nil), newSite(t, "b", nil)
			runs := a
			if at == "another node" {
				runs = b
			}
			news := running("news", "messaging", "embedded:")
			setAll(1, []*pb.Provider{news}, []*site{runs}, a, b)
			s := a.session("news", "messaging", "msg:subscribe:x", "msg:publish:x")
			if _, err := s.Subscribe(t.Context(), "news", "x", false); err != nil {
				t.Fatal(err)
			}
			receives := func() error {
				if err := s.Publish(t.Context(), "news", "x", []byte("there?")); err != nil {
					return err
				}
				_, _, err := s.Receive(t.Context(), 0, 50*time.Millisecond)
				return err
			}
			within(t, 10*time.Second, "a message", receives)
			stopped := proto.CloneOf(news)
			stopped.State = pb.ProviderState_PROVIDER_STATE_STOPPED
			setAll(2, []*pb.Provider{stopped}, []*site{runs}, a, b)
			wantStatus(t, s.Publish(t.Context(), "news", "x", nil), capability.Unavailable)
			setAll(3, []*pb.Provider{news}, []*site{runs}, a, b)
			within(t, 10*time.Second, "a message after the stop", receives)
			setAll(4, []*pb.Provider{running("news", "messaging", "embedded:", "timeout", "2s")}, []*site{runs}, a, b)
			within(t, 10*time.Second, "a message after the change", receives)
		})
	}
}
