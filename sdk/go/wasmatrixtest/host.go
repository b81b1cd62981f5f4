//go:build !wasip1

package wasmatrixtest

import (
	"context"
	"maps"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// host passes the SDK's calls to sessions, as package runtime does with the calls of a guest.
type host struct {
	caller        capability.Caller
	providers     providers
	guest, tester *capability.Session

	guestBlobs, testerBlobs stream.Table
	links                   *links.Links

	life  context.Context // of the calls
	end   context.CancelFunc
	calls sync.RWMutex // each call holds it for reading

	mu            sync.Mutex        // guards the fields below
	connections   map[uint32]linked // to databases
	subscriptions map[uint32]string // the subjects of the guest
	subscribed    chan struct{}     // closed and replaced with each new one
}

var _ abi.Host = (*host)(nil)

func newHost(caller capability.Caller, grants []*capability.Grant, all providers) *host {
	h := &host{
		caller: caller, providers: all, guest: capability.NewSession(caller, grants, all, unobserved{}),
		connections: map[uint32]linked{}, subscriptions: map[uint32]string{}, subscribed: make(chan struct{}),
	}
	h.tester = h.newTester()
	h.links = newLinks()
	h.testerBlobs.Skip(lastBlobOfGuest)
	h.tester.SkipSubscriptions(lastOfGuest)
	h.life, h.end = context.WithCancel(context.Background())
	return h
}

// newTester returns a session with all permissions.
func (h *host) newTester() *capability.Session {
	return capability.NewSession(h.caller, h.providers.testerGrants(), h.providers, unobserved{})
}

// sessionOf returns the session that uses the id of a capability.
func (h *host) sessionOf(id string) *capability.Session {
	if strings.HasPrefix(id, ofTester) {
		return h.tester
	}
	return h.guest
}

// call makes a call unless the test has ended, and converts its error.
func (h *host) call(do func(ctx context.Context) (abi.Answer, error)) abi.Answer {
	h.calls.RLock()
	defer h.calls.RUnlock()
	a, err := abi.Answer{}, error(capability.Errorf(capability.Interrupted, "the test has ended"))
	if h.life.Err() == nil {
		a, err = do(h.life)
	}
	if e := capability.FromError(err); e != nil {
		return abi.Answer{Value: int32(e.Status), Result: []byte(strings.ToValidUTF8(e.Message, "\uFFFD")), Code: e.Code}
	}
	return a
}

// endRequest closes the guest's connections and blobs, and ends its subscriptions after one.
func (h *host) endRequest(lastSubscription uint32) {
	h.guestBlobs.CloseAll()
	h.mu.Lock()
	connections, subscriptions := maps.Clone(h.connections), maps.Clone(h.subscriptions)
	h.mu.Unlock()
	for number, c := range connections {
		if c.session == h.guest {
			h.SQLClose(number)
		}
	}
	for id := range subscriptions {
		if id > lastSubscription {
			h.MsgUnsubscribe(id)
		}
	}
}

// close interrupts the calls in progress, and waits for them.
func (h *host) close() {
	h.end()
	h.calls.Lock()
	defer h.calls.Unlock()
	h.guestBlobs.CloseAll()
	h.testerBlobs.CloseAll()
	h.guest.Close()
	h.tester.Close()
}

const forever time.Duration = math.MaxInt64

func milliseconds(n int64) time.Duration {
	const most = int64(forever / time.Millisecond)
	return time.Duration(max(-most, min(most, n))) * time.Millisecond
}

func truth(b bool) int32 {
	if b {
		return 1
	}
	return 0
}

func list(items ...string) (b []byte) {
	for _, item := range items {
		b = abi.AppendItem(b, item)
	}
	return b
}

func invalid(format string, args ...any) (abi.Answer, error) {
	return abi.Answer{}, capability.Errorf(capability.InvalidRequest, format, args...)
}

// unobserved is a [capability.Observer] that keeps no metrics and logs.
type unobserved struct{}

func (unobserved) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

func (unobserved) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

func (unobserved) Denied(capability.Caller, string, string, *capability.Error) {}

func (unobserved) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error) {}

func (unobserved) Dropped(capability.Caller) {}
