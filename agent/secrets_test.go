//go:build all

package agent

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// secretLeader stands in for a leader with the secret "key", whose value is also its version.
type secretLeader struct {
	pb.UnimplementedSecretServiceServer

	value   atomic.Pointer[string]
	from    time.Time   // before that, it doesn't lead
	refuses atomic.Bool // the next request
}

func (l *secretLeader) FetchSecrets(context.Context, *pb.FetchSecretsRequest) (*pb.FetchSecretsResponse, error) {
	if time.Now().Before(l.from) {
		return nil, rpc.Errorf(rpc.NoLeader, "there is no quorum")
	}
	if l.refuses.Swap(false) {
		return nil, rpc.Errorf(rpc.PermissionDenied, "the instance has no proof")
	}
	value := *l.value.Load()
	return &pb.FetchSecretsResponse{Secrets: map[string]*pb.Secret{"key": {Value: value, Version: value}}}, nil
}

// lead becomes the host's leader.
func (l *secretLeader) lead(h *host) {
	h.t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		h.t.Fatal(err)
	}
	l.value.Store(new("0"))
	server := grpc.NewServer()
	pb.RegisterSecretServiceServer(server, l)
	go func() { _ = server.Serve(ln) }() // the calls would fail
	h.t.Cleanup(server.Stop)
	if err := h.Obey(h.ctx, &pb.Fence{Term: 1, LeaderId: "leader", LeaderAddr: ln.Addr().String()}); err != nil {
		h.t.Fatal(err)
	}
}

// change sets the secret, and tells the host twice, as two leaders in a row do.
func (l *secretLeader) change(h *host, id, value string) {
	l.value.Store(&value)
	var calls sync.WaitGroup
	for range 2 {
		calls.Go(func() {
			if _, err := h.client.RenewSecrets(h.ctx, &pb.RenewSecretsRequest{Fence: fence, InstanceId: id}); err != nil {
				h.t.Error(err)
			}
		})
	}
	calls.Wait()
}

func withSecret(s *pb.InstanceSpec) *pb.InstanceSpec {
	s.Secrets = map[string]string{"KEY": "key"}
	return withPolicy(s, always, 0, time.Second)
}

// After a power cut, the quorum may return much later than this node.
func TestInstanceWaitsForItsSecretsAsLongAsItTakes(t *testing.T) {
	t.Parallel()
	h := newHost(t, "n1", nil, func(c *Config) { c.StartTimeout = time.Second })
	module := actor(t)
	hash := h.push(module)
	ready, err := h.engine.Compile(h.ctx, hash, func(context.Context) ([]byte, error) { return module, nil })
	if err != nil {
		t.Fatal(err)
	}
	defer ready.Release()
	(&secretLeader{from: time.Now().Add(2 * time.Second)}).lead(h)
	if rec := h.mustStart(withSecret(spec(hash, "print", "hello")), newID()); rec.GetSecretState().GetVersions()["key"] != "0" {
		t.Errorf("the record is %v", rec)
	}
}

func TestInstanceDoesNotWaitForSecretsThatAreRefused(t *testing.T) {
	t.Parallel()
	h, leader := newHost(t, "n1", nil, nil), &secretLeader{}
	leader.refuses.Store(true)
	leader.lead(h)
	rec, err := h.start(withPolicy(withSecret(spec(h.push(actor(t)), "print", "hello")), never, 0, 0), newID(), 1)
	if got := fmt.Sprint(rec, err); !strings.Contains(got, "the instance has no proof") {
		t.Errorf("got %s", got)
	}
}

func TestFailedCallsRevealNoSecret(t *testing.T) {
	const hook = "https://example.com/pl4nted?a=1"
	h, l := newHost(t, "n1", nil, nil), &secretLeader{}
	l.lead(h)
	l.value.Store(new(hook))
	who := capability.Caller{InstanceID: h.mustStart(withSecret(spec(h.push(actor(t)))), newID()).GetInstanceId()}
	refusal := &capability.Error{Status: capability.PermissionDenied, Message: "no " + hook}
	h.guests.calls.Failed(who, "http", &capability.HTTPRequest{Method: http.MethodGet, URL: hook}, refusal)
	h.guests.calls.Denied(who, "http", "request", refusal)
	all := h.logs(&pb.StreamLogsRequest{InstanceId: who.InstanceID})
	for _, e := range h.facts.since(0).events {
		all = append(all, e.event.GetDetails()["error"])
	}
	if text := fmt.Sprint(all); strings.Contains(text, "pl4nted") || strings.Count(text, masked) != 3 {
		t.Error(text)
	}
}

func TestRenewals(t *testing.T) {
	t.Parallel()
	module, err := os.ReadFile(guest.C(t, filepath.Join("..", "e2e", "testdata", "secret.c")))
	if err != nil {
		t.Fatal(err)
	}
	h, l := newHost(t, "n1", nil, nil), &secretLeader{}
	l.lead(h)
	hash := h.push(module)
	t.Run("a repeated order restarts a command once", func(t *testing.T) {
		id := h.mustStart(withSecret(spec(hash, "3600000")), newID()).GetInstanceId()
		l.change(h, id, "1")
		if rec := h.query(id); rec.GetRestarts() != 1 || rec.GetSecretState().GetVersions()["key"] != "1" {
			t.Errorf("the record is %v", rec)
		}
	})
	t.Run("a schedule keeps the value for its next run", func(t *testing.T) {
		s := withSecret(spec(hash))
		s.Schedule, s.RestartPolicy = "@yearly", &pb.RestartPolicy{PolicyType: onSchedule}
		id := h.mustStart(s, newID()).GetInstanceId()
		l.change(h, id, "2")
		h.mu.Lock()
		i := h.live[id]
		h.mu.Unlock()
		if rec := h.query(id); rec.GetRestarts() != 0 || i.env()["KEY"] != "2" {
			t.Errorf("the record is %v, the environment %v", rec, i.env())
		}
	})
	t.Run("no request fails", func(t *testing.T) {
		s := withSecret(spec(hash))
		s.Http = []*pb.HTTPRoute{{Path: "/"}}
		id := h.mustStart(s, newID()).GetInstanceId()
		ask := func() string {
			w := httptest.NewRecorder()
			if err := h.Serve(id, w, httptest.NewRequest(http.MethodGet, "/", http.NoBody)); err != nil {
				t.Error(err)
			}
			return strings.TrimSpace(w.Body.String())
		}
		var clients sync.WaitGroup
		var done atomic.Bool
		for range 3 {
			clients.Go(func() {
				for !done.Load() && ask() != "" {
				}
			})
		}
		for n := range 10 {
			l.change(h, id, fmt.Sprint(n))
			l.change(h, id, fmt.Sprint("bad", n))
			if got := ask(); got != fmt.Sprint(n) {
				t.Errorf("the guest has %q, want %d", got, n)
			}
		}
		done.Store(true)
		clients.Wait()
	})
}
