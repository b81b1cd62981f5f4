package capability

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

// Observer is notified of calls. Its methods must not block.
type Observer interface {
	// Calling is called when a call begins, and returns the context for it.
	Calling(ctx context.Context, providerType, operation string) context.Context
	// Called is called when a call has ended, with the context that Calling returned. The
	// capability id comes from the guest and may not exist.
	Called(ctx context.Context, providerType, capabilityID, operation string, status Status, took time.Duration)
	// Denied is called when a call is rejected because of a missing grant or permission.
	Denied(c Caller, capabilityID, operation string, err *Error)
	// Failed is called when an HTTP request has failed, which may be in the middle of its response.
	Failed(c Caller, capabilityID string, r *HTTPRequest, err *Error)
	// Dropped is called when a message is dropped because the inbox of the instance is full.
	Dropped(c Caller)
}

// Session gives one instance access to providers, within its grants. The guest makes one call at a
// time. Grants may change at any time.
type Session struct {
	// Watch is told of each call that has ended. It may be nil, and is set before the first call.
	Watch func(Step)
	// CallApp lets another app answer a request. It may be nil, and is set before the first call.
	CallApp AppCaller
	// Gate holds the calls of a process back. It may be nil, and is set before the first call.
	Gate *Gate
	// CommitsEarly lets statements add to the gate's [Commits], and see them. It is set with Gate.
	CommitsEarly bool

	caller    Caller
	directory Directory
	observer  Observer
	rights    atomic.Pointer[Rights]
	inbox     inbox
	memory    *ram.Budget // of the node; may be nil
	httpConns httpConns

	statements atomic.Int32 // in progress

	mu     sync.Mutex // guards what follows; held while rights and inbox are updated, which keeps concurrent changes in order
	grants []*Grant
	links  *links // nil before the guest uses TCP
	// The connections to databases, by their number.
	connections map[uint32]*connection
}

// Step is a call that has ended.
type Step struct {
	Type, Operation string
	// Text is a statement or a URL. It may contain secrets, and must be copied to be kept.
	Text     string
	Took     time.Duration
	Computed time.Duration // by a database; it counts as CPU time of the guest
	Failed   bool
}

// NewSession returns a session of an instance with these grants.
func NewSession(caller Caller, grants []*Grant, d Directory, o Observer) *Session {
	s := &Session{caller: caller, directory: d, observer: o, grants: grants}
	s.rights.Store(Compile(grants))
	return s
}

// SetGrants replaces the grants. Once it has returned, they apply to new calls, and subscriptions
// and connections that they don't allow have ended.
func (s *Session) SetGrants(grants []*Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grants = grants
	rights := Compile(grants)
	s.rights.Store(rights)
	for _, t := range types {
		if t.revoke != nil {
			t.revoke(s, rights)
		}
	}
}

// Caller returns the instance that has the session.
func (s *Session) Caller() Caller { return s.caller }

// App returns the app with which the guest shares what nodes keep in memory, such as cached pages.
// It is empty outside of apps. A guest in an [Enclosure] is an app of its own.
func (s *Session) App() string {
	if _, enclosed := s.directory.(Enclosure); enclosed {
		return s.caller.InstanceID
	}
	return s.caller.App
}

// GrantOf returns the grant of the provider that is named after a type, or else the first grant of
// that type. It returns nil if there is none.
func (s *Session) GrantOf(providerType string) (found *Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.grants {
		if g.GetProviderType() == providerType && (found == nil || g.GetCapabilityId() == providerType) {
			found = g
		}
	}
	return found
}

// Follow makes the session continue the numbers of an earlier one of the same guest. So the guest
// can't take a new subscription for an old one. It keeps the connections that its grants allow.
func (s *Session) Follow(earlier *Session) {
	for _, t := range types {
		if t.follow != nil {
			t.follow(s, earlier)
		}
	}
}

// Close ends all subscriptions and connections to databases. The session can't be used afterwards.
func (s *Session) Close() {
	for _, t := range types {
		if t.close != nil {
			t.close(s)
		}
	}
}

// begin waits at the gate, and notifies the observer that a call begins.
func (s *Session) begin(ctx context.Context, providerType, operation string) (context.Context, time.Time, error) {
	if err := s.Gate.Pass(ctx); err != nil {
		return ctx, time.Time{}, err
	}
	ctx, began := s.beginLocal(ctx, providerType, operation)
	return ctx, began, nil
}

// beginLocal is like begin, for a call that sends nothing of the guest, such as a refused one.
func (s *Session) beginLocal(ctx context.Context, providerType, operation string) (context.Context, time.Time) {
	return s.observer.Calling(ctx, providerType, operation), time.Now()
}

// observed notifies the observer that a call has ended, and returns its error as an [*Error].
func (s *Session) observed(ctx context.Context, providerType, operation, capabilityID string, began time.Time, err error) error {
	return s.ended(ctx, Step{Type: providerType, Operation: operation, Took: time.Since(began)}, capabilityID, err)
}

// ended is like observed, for a call that may have a text.
func (s *Session) ended(ctx context.Context, call Step, capabilityID string, err error) error {
	e := FromError(err)
	status := OK
	if e != nil {
		status = e.Status
	}
	s.observer.Called(ctx, call.Type, capabilityID, call.Operation, status, call.Took)
	if call.Failed = status != OK && status != NotFound; s.Watch != nil {
		s.Watch(call)
	}
	if status == PermissionDenied || status == UnknownGrant {
		s.observer.Denied(s.caller, capabilityID, call.Operation, e)
	}
	if e == nil { // a nil *Error would be a non-nil error
		return nil
	}
	return e
}
