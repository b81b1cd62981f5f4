package capability

import (
	"context"
	"time"
)

// messaging returns the provider of a messaging capability, unless allow returns an error.
func (s *Session) messaging(capabilityID string, allow func(*Right) error) (Messaging, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeMessaging)
	if err != nil {
		return nil, err
	}
	if err := allow(right); err != nil {
		return nil, err
	}
	return Find[Messaging](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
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
	ctx, began, err := s.begin(ctx, TypeMessaging, "publish")
	if err != nil {
		return err
	}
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
	ctx, began, err := s.begin(ctx, TypeMessaging, "request")
	if err != nil {
		return reply, err
	}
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
	ctx, began, err := s.begin(ctx, TypeMessaging, "answer")
	if err != nil {
		return err
	}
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
	ctx, began, err := s.begin(ctx, TypeMessaging, "subscribe")
	if err != nil {
		return 0, err
	}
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
	ctx, began := s.beginLocal(context.Background(), TypeMessaging, "unsubscribe")
	capabilityID, err := s.inbox.unsubscribe(id)
	return s.observed(ctx, TypeMessaging, "unsubscribe", capabilityID, began, err)
}

// EndSubscription stops the delivery for a subscription, and returns its unreceived messages.
func (s *Session) EndSubscription(id uint32) (left []Message) {
	s.inbox.mu.Lock()
	var handle Subscription
	if sub := s.inbox.subs[id]; sub != nil {
		handle, sub.handle = sub.handle, nil
	}
	s.inbox.mu.Unlock()
	if handle != nil {
		_ = handle.Close() // later messages are dropped in any case
	}
	for {
		got, _, err := s.inbox.take(id)
		if err != nil || got.sub == nil {
			return left
		}
		left = append(left, got.msg)
	}
}

// Receive waits for a message of one subscription, or of any if id is 0. It returns Timeout if none
// arrives in time, and PermissionDenied if the subscription is revoked.
func (s *Session) Receive(ctx context.Context, id uint32, wait time.Duration) (from uint32, m Message, err error) {
	ctx, began := s.beginLocal(ctx, TypeMessaging, "receive")
	from, m, capabilityID, err := s.inbox.receive(ctx, id, wait)
	return from, m, s.observed(ctx, TypeMessaging, "receive", capabilityID, began, err)
}

// WatchMessages sets a function that is called whenever [Session.Receive] may have something new.
// It must not block, or use the session.
func (s *Session) WatchMessages(arrived func()) {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	s.inbox.watcher = arrived
}

// Dropped returns how many messages were dropped because the inbox was full.
func (s *Session) Dropped() uint64 { return s.inbox.droppedSoFar() }

// cutSubscriptions ends the subscriptions that the rights don't allow.
func (s *Session) cutSubscriptions(rights *Rights) {
	s.inbox.cut(func(sub *subscription) error { return s.maySubscribe(rights, sub.capabilityID, sub.subject) })
}

// followSubscriptions continues the numbers of an earlier session's subscriptions.
func (s *Session) followSubscriptions(earlier *Session) {
	s.SkipSubscriptions(earlier.LastSubscription())
}

// LastSubscription returns the highest number that a subscription has got, or 0.
func (s *Session) LastSubscription() uint32 {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	return s.inbox.last
}

// SkipSubscriptions gives new subscriptions higher numbers than last, which the guest remembers.
func (s *Session) SkipSubscriptions(last uint32) {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	s.inbox.last = max(s.inbox.last, last)
}
