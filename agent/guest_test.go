//go:build all

package agent

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// answering returns a spec whose instances answer HTTP requests.
func answering(s *pb.InstanceSpec) *pb.InstanceSpec {
	s.Http, s.RestartPolicy.PolicyType = []*pb.HTTPRoute{{Path: "/"}}, always
	return s
}

const hello = "Content-Type: text/plain\n\nhello"

// Guests in Go died with a hundred lines of a dump, and an error that didn't mention memory.
func TestLackOfMemoryIsNamedFirst(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	hash := h.push(actor(t))
	command, server, other := newID(), newID(), newID()
	const want = "it ran out of memory at its limit of 4.0 MiB: raise --memory ("
	h.mustStart(spec(hash, "eat"), command)
	if why := h.waitFor(command, crashed).GetLastError(); why != want+"exit code 9)" {
		t.Errorf("a command failed with %q", why)
	}
	if log := h.logs(&pb.StreamLogsRequest{InstanceId: command}); len(log) != 1 || !strings.Contains(log[0], "limit of 4.0 MiB") {
		t.Errorf("its log is %q", log)
	}
	h.mustStart(answering(spec(hash, "eat")), server)
	for range 2 {
		if _, err := h.get(server); err == nil || !strings.Contains(err.Error(), "the guest failed: "+want) {
			t.Errorf("a request failed with %v", err)
		}
	}
	h.mustStart(spec(hash, "exit", "3"), other)
	if why := h.waitFor(other, crashed).GetLastError(); why != "exit code 3" {
		t.Errorf("a command with enough memory failed with %q", why)
	}
}

// Specs from other programs than ours may leave out the limit.
func TestAllGuestsMayWriteFilesByDefault(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	hash := h.push(actor(t))
	command, server := newID(), newID()
	h.mustStart(spec(hash, "save", "some text"), command)
	if rec := h.waitFor(command, isStopped); rec.GetExitCode() != 0 {
		t.Errorf("a command: %v", rec)
	}
	h.mustStart(answering(spec(hash, "save", "some text", "print", hello)), server)
	if w, err := h.get(server); err != nil || w.Body.String() != "hello\n" {
		t.Errorf("a request: %q, %v", w.Body, err)
	}
}

func TestAllStartsAreMeasured(t *testing.T) {
	reg := prometheus.NewRegistry()
	h := newHost(t, "n1", nil, func(c *Config) { c.Registerer = reg })
	hash := h.push(actor(t))
	h.mustStart(spec(hash, "sleep", "1000000"), newID())
	h.mustStart(answering(spec(hash, "print", hello)), newID())
	expectValues(t, valuesOf(t, reg), map[string]float64{"wasmatrix_instance_start_seconds instantiate": 2})
}

// A module that can't run with its spec is tried once, not once for each instance of the order.
func TestRefusedModulesAreNotTriedAgain(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	hash := h.push(actor(t))
	for kind, s := range map[string]*pb.InstanceSpec{"command": spec(hash), "server": answering(spec(hash))} {
		rec := &pb.Instance{InstanceId: newID(), Spec: s}
		i := newInstance(h.life, rec, &order{hash: modulestore.Hash(hash)}, newOutput(&h.logLimits))
		sup := newSupervisor(h.Agent, i)
		if err := sup.prepare(); err != nil {
			t.Fatal(err)
		}
		i.order.refused.Store(rpc.Errorf(rpc.InvalidRequest, "refused before"))
		e := sup.attempt()
		if rpc.CodeOf(e.err) != rpc.InvalidRequest || !strings.Contains(e.why, "refused before") {
			t.Errorf("%s: %+v", kind, e)
		}
		sup.module.Release()
	}
}

func TestServerWithTooLittleFuelToStartIsInvalid(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	id, s := newID(), answering(spec(h.push(spinsBeforeStart)))
	s.Fuel = 1_000_000
	_, err := h.start(s, id, 1)
	wantCode(t, err, rpc.InvalidRequest)
	if !strings.Contains(err.Error(), "its fuel is used up (--fuel 1000000) before a guest can answer a request") {
		t.Errorf("it says %q", err)
	}
	h.wantNotStarted(id, err)
}

func TestStartTimeoutLimitsTheCheckOfAHandler(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	id, s := newID(), answering(spec(h.push(actor(t)), "spin"))
	s.HttpCheck, s.StartTimeout, s.RunTimeout = "/", durationpb.New(time.Millisecond), durationpb.New(50*time.Millisecond)
	_, err := h.start(s, id, 1)
	if err == nil || !strings.Contains(err.Error(), "within 1ms") {
		t.Errorf("got %v", err)
	}
}

// Guests that reach a limit have failed, whether they are commands or answer requests.
func TestGuestsThatReachTheirLimitsCountAsCrashes(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	hash := h.push(actor(t))
	limited := func() *pb.InstanceSpec {
		s := spec(hash, "spin")
		s.RunTimeout = durationpb.New(50 * time.Millisecond)
		return s
	}
	command, server := newID(), newID()
	h.mustStart(limited(), command)
	h.waitFor(command, crashed)
	if got := h.guests.counts.crashes.Load(); got != 1 {
		t.Errorf("after a command: %d crashes", got)
	}
	h.mustStart(answering(limited()), server)
	_, err := h.get(server)
	wantCode(t, err, rpc.Timeout)
	if got := h.guests.counts.crashes.Load(); got != 2 {
		t.Errorf("after a request: %d crashes", got)
	}
}

func TestErrorsOfRequestsSayWhoFailed(t *testing.T) {
	h := newHost(t, "n1", nil, nil)
	spent := end{began: true, spent: true, why: "no fuel"}
	slow := end{err: errSlowInstantiation, why: "slow"}
	for name, c := range map[string]struct {
		e       end
		over    error // why the exchange is over
		code    rpc.Code
		says    string
		crashes uint64
	}{
		"a response": {e: end{began: true, exited: true}},
		"a trap":     {e: end{began: true, why: "trap"}, code: rpc.Internal, says: "the guest failed: trap", crashes: 1},
		"no fuel, and the client left": {
			e: spent, over: errClosed,
			code: rpc.Internal, says: "the guest failed: no fuel", crashes: 1,
		},
		"the client left": {
			e: end{began: true, exited: true, code: 1, why: "exit code 1"}, over: errClosed,
			code: rpc.Internal, says: errClosed.Error(),
		},
		"no response": {
			e: end{began: true, exited: true, noAnswer: "it printed nothing"}, code: rpc.Internal,
			says: "the guest failed: it printed nothing", crashes: 1,
		},
		"a slow instantiation": {e: slow, code: rpc.Timeout, says: "the guest failed: slow", crashes: 1},
	} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		x := newExchange(httptest.NewRecorder(), request, &requests{goesOn: false})
		if c.over != nil {
			x.cancel(c.over)
		}
		before := h.guests.counts.crashes.Load()
		err := h.handlers.unanswered(x, c.e)
		if rpc.CodeOf(err) != c.code || err != nil && rpc.FromError(err).Message != c.says {
			t.Errorf("%s: %v (%s), want %q (%s)", name, err, rpc.CodeOf(err), c.says, c.code)
		}
		if got := h.guests.counts.crashes.Load() - before; got != c.crashes {
			t.Errorf("%s counts as %d crashes", name, got)
		}
	}
}
