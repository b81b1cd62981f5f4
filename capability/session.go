package capability

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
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
	caller    Caller
	directory Directory
	observer  Observer
	rights    atomic.Pointer[Rights]
	inbox     inbox

	mu     sync.Mutex // guards what follows; held while rights and inbox are updated, which keeps concurrent changes in order
	grants []*Grant
	links  *links // nil before the guest uses TCP
	// The connections to databases, by their number.
	connections map[uint32]*connection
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
	s.inbox.cut(func(sub *subscription) error { return s.maySubscribe(rights, sub.capabilityID, sub.subject) })
	s.links.cut(rights)
	s.cutConnectionsLocked(rights)
}

// Follow makes the session continue the numbers of an earlier one of the same guest. So the guest
// can't take a new subscription for an old one. It keeps the connections that its grants allow.
func (s *Session) Follow(earlier *Session) {
	s.adoptLinks(earlier)
	earlier.inbox.mu.Lock()
	defer earlier.inbox.mu.Unlock()
	s.inbox.last = earlier.inbox.last
}

// Close ends all subscriptions and connections to databases. The session can't be used afterwards.
func (s *Session) Close() {
	s.inbox.close()
	s.closeConnections()
}

// begin notifies the observer that a call begins.
func (s *Session) begin(ctx context.Context, providerType, operation string) (context.Context, time.Time) {
	return s.observer.Calling(ctx, providerType, operation), time.Now()
}

// observed notifies the observer that a call has ended, and returns its error as an [*Error].
func (s *Session) observed(ctx context.Context, providerType, operation, capabilityID string, began time.Time, err error) error {
	e := FromError(err)
	status := OK
	if e != nil {
		status = e.Status
	}
	s.observer.Called(ctx, providerType, capabilityID, operation, status, time.Since(began))
	if status == PermissionDenied || status == UnknownGrant {
		s.observer.Denied(s.caller, capabilityID, operation, e)
	}
	if e == nil { // a nil *Error would be a non-nil error
		return nil
	}
	return e
}

// keys returns the store of a capability if the operations are allowed in the bucket. It replaces
// an empty bucket by the instance's own.
func (s *Session) keys(capabilityID string, does Key, bucket *string) (KV, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeKV)
	if err != nil {
		return nil, err
	}
	if *bucket == "" {
		*bucket = s.caller.Name
	} else if err := ValidateBucket(*bucket); err != nil {
		return nil, err
	}
	if err := right.Bucket(does, s.caller.Name, *bucket); err != nil {
		return nil, err
	}
	return s.directory.KV(Call{Caller: &s.caller, Grant: right.Grant})
}

// Get returns the value of a key. For all operations, an empty bucket is the instance's own, which
// it shares with its replicas.
func (s *Session) Get(ctx context.Context, capabilityID, bucket, key string) (e Entry, err error) {
	ctx, began := s.begin(ctx, TypeKV, "get")
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		e, err = kv.Get(ctx, bucket, key)
	}
	return e, s.observed(ctx, TypeKV, "get", capabilityID, began, err)
}

// Exists reports whether a key exists, and returns its revision.
func (s *Session) Exists(ctx context.Context, capabilityID, bucket, key string) (revision uint64, ok bool, err error) {
	ctx, began := s.begin(ctx, TypeKV, "exists")
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		revision, ok, err = kv.Exists(ctx, bucket, key)
	}
	return revision, ok, s.observed(ctx, TypeKV, "exists", capabilityID, began, err)
}

// Set writes a key. This is the only place that checks the size of values and their TTL.
func (s *Session) Set(
	ctx context.Context, capabilityID, bucket, key string, value []byte, o SetOptions,
) (revision uint64, err error) {
	ctx, began := s.begin(ctx, TypeKV, "set")
	kv, err := s.keys(capabilityID, WriteKey, &bucket)
	switch {
	case err != nil:
	case len(value) > MaxValue:
		err = Errorf(Exhausted, "the value has %d bytes; the limit is %d", len(value), MaxValue)
	case o.TTL < 0:
		err = Errorf(InvalidRequest, "invalid TTL %s; want 0 or more", o.TTL)
	default:
		if err = ValidateKey(key); err == nil {
			revision, err = kv.Set(ctx, bucket, key, value, o)
		}
	}
	return revision, s.observed(ctx, TypeKV, "set", capabilityID, began, err)
}

// Delete removes a key.
func (s *Session) Delete(ctx context.Context, capabilityID, bucket, key string, ifRevision *uint64) (existed bool, err error) {
	ctx, began := s.begin(ctx, TypeKV, "delete")
	kv, err := s.keys(capabilityID, DeleteKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		existed, err = kv.Delete(ctx, bucket, key, ifRevision)
	}
	return existed, s.observed(ctx, TypeKV, "delete", capabilityID, began, err)
}

// Increment adds to a number and returns the sum. It needs both read and write permission.
func (s *Session) Increment(ctx context.Context, capabilityID, bucket, key string, by int64) (sum int64, err error) {
	ctx, began := s.begin(ctx, TypeKV, "increment")
	kv, err := s.keys(capabilityID, ReadKey|WriteKey, &bucket)
	if err == nil {
		err = ValidateKey(key)
	}
	if err == nil {
		sum, err = kv.Increment(ctx, bucket, key, by)
	}
	return sum, s.observed(ctx, TypeKV, "increment", capabilityID, began, err)
}

// List returns a page of keys. The limit is capped at [MaxList], which is also used for 0.
func (s *Session) List(
	ctx context.Context, capabilityID, bucket, prefix, after string, limit int,
) (keys []string, more bool, err error) {
	ctx, began := s.begin(ctx, TypeKV, "list")
	kv, err := s.keys(capabilityID, ReadKey, &bucket)
	switch {
	case err != nil:
	case len(prefix) > MaxKey || len(after) > MaxKey:
		err = Errorf(InvalidRequest, "the prefix has %d bytes and the start key %d; the limit is %d", len(prefix), len(after), MaxKey)
	default:
		if limit <= 0 || limit > MaxList {
			limit = MaxList
		}
		keys, more, err = kv.List(ctx, bucket, prefix, after, limit)
	}
	return keys, more, s.observed(ctx, TypeKV, "list", capabilityID, began, err)
}

// messaging returns the provider of a messaging capability, unless allow returns an error.
func (s *Session) messaging(capabilityID string, allow func(*Right) error) (Messaging, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeMessaging)
	if err != nil {
		return nil, err
	}
	if err := allow(right); err != nil {
		return nil, err
	}
	return s.directory.Messaging(Call{Caller: &s.caller, Grant: right.Grant})
}

func validateMessage(subject string, data []byte) error {
	if err := ValidateSubject(subject); err != nil {
		return Errorf(InvalidRequest, "%w", err)
	}
	if len(data) > MaxMessage {
		return Errorf(Exhausted, "the message has %d bytes; the limit is %d", len(data), MaxMessage)
	}
	return nil
}

// Publish sends a message.
func (s *Session) Publish(ctx context.Context, capabilityID, subject string, data []byte) (err error) {
	ctx, began := s.begin(ctx, TypeMessaging, "publish")
	m, err := s.messaging(capabilityID, func(r *Right) error { return r.PublishTo(subject) })
	if err == nil {
		err = validateMessage(subject, data)
	}
	if err == nil {
		err = m.Publish(ctx, subject, data)
	}
	return s.observed(ctx, TypeMessaging, "publish", capabilityID, began, err)
}

// Ask sends a message and waits for one reply, until ctx ends.
func (s *Session) Ask(ctx context.Context, capabilityID, subject string, data []byte) (reply Message, err error) {
	ctx, began := s.begin(ctx, TypeMessaging, "request")
	m, err := s.messaging(capabilityID, func(r *Right) error { return r.PublishTo(subject) })
	if err == nil {
		err = validateMessage(subject, data)
	}
	if err == nil {
		reply, err = m.Request(ctx, subject, data)
	}
	return reply, s.observed(ctx, TypeMessaging, "request", capabilityID, began, err)
}

// Answer replies to the message received last. It needs no permission to publish.
func (s *Session) Answer(ctx context.Context, data []byte) (err error) {
	ctx, began := s.begin(ctx, TypeMessaging, "answer")
	asked, err := s.inbox.takeAsked()
	if err != nil {
		return s.observed(ctx, TypeMessaging, "answer", "", began, err)
	}
	m, err := s.messaging(asked.capabilityID, func(r *Right) error { return r.SubscribeTo(asked.pattern) })
	if err == nil && len(data) > MaxMessage {
		err = Errorf(Exhausted, "the message has %d bytes; the limit is %d", len(data), MaxMessage)
	}
	if err == nil {
		err = m.Reply(ctx, asked.subject, data)
	}
	return s.observed(ctx, TypeMessaging, "answer", asked.capabilityID, began, err)
}

func (s *Session) maySubscribe(rights *Rights, capabilityID, subject string) error {
	right, err := rights.Of(capabilityID, TypeMessaging)
	if err != nil {
		return err
	}
	return right.SubscribeTo(subject)
}

// Subscribe subscribes to a subject and returns the id of the subscription. Replicas share the
// messages, unless each is true.
func (s *Session) Subscribe(ctx context.Context, capabilityID, subject string, each bool) (id uint32, err error) {
	ctx, began := s.begin(ctx, TypeMessaging, "subscribe")
	id, err = s.subscribe(ctx, capabilityID, subject, each)
	return id, s.observed(ctx, TypeMessaging, "subscribe", capabilityID, began, err)
}

func (s *Session) subscribe(ctx context.Context, capabilityID, subject string, each bool) (uint32, error) {
	if err := ValidatePattern(subject); err != nil {
		return 0, Errorf(InvalidRequest, "%w", err)
	}
	m, err := s.messaging(capabilityID, func(r *Right) error { return r.SubscribeTo(subject) })
	if err != nil {
		return 0, err
	}
	sub, err := s.inbox.open(capabilityID, subject)
	if err != nil {
		return 0, err
	}
	queue := s.caller.Name
	if each {
		queue = ""
	}
	handle, err := m.Subscribe(ctx, subject, queue, func(msg Message) {
		if !s.inbox.deliver(sub, msg) {
			s.observer.Dropped(s.caller)
		}
	})
	if err != nil {
		s.inbox.forget(sub)
		return 0, err
	}
	s.inbox.opened(sub, handle)
	// The grant may have been revoked after the check above, before the subscription was in the
	// inbox.
	s.inbox.cut(func(sub *subscription) error { return s.maySubscribe(s.rights.Load(), sub.capabilityID, sub.subject) })
	return sub.id, nil
}

// Unsubscribe ends a subscription and drops its unreceived messages.
func (s *Session) Unsubscribe(id uint32) error {
	ctx, began := s.begin(context.Background(), TypeMessaging, "unsubscribe")
	capabilityID, err := s.inbox.unsubscribe(id)
	return s.observed(ctx, TypeMessaging, "unsubscribe", capabilityID, began, err)
}

// Receive waits for a message of one subscription, or of any if id is 0. It returns Timeout if none
// arrives in time, and PermissionDenied if the subscription is revoked.
func (s *Session) Receive(ctx context.Context, id uint32, wait time.Duration) (from uint32, m Message, err error) {
	ctx, began := s.begin(ctx, TypeMessaging, "receive")
	from, m, capabilityID, err := s.inbox.receive(ctx, id, wait)
	return from, m, s.observed(ctx, TypeMessaging, "receive", capabilityID, began, err)
}

// Dropped returns how many messages were dropped because the inbox was full.
func (s *Session) Dropped() uint64 { return s.inbox.droppedSoFar() }
