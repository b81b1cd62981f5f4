package capability

import (
	"fmt"
	"slices"
)

// TypeMessaging is the type of the providers that implement [Messaging].
const TypeMessaging = "messaging"

// The permissions of the type messaging. Those that end in a colon are followed by a name.
const (
	Publish     = "msg:publish"
	Subscribe   = "msg:subscribe"
	publishTo   = Publish + ":"
	subscribeTo = Subscribe + ":"
)

var _ = register(providerType{
	name: TypeMessaging,
	help: Help{
		Provides:    "messaging",
		Permissions: "msg:publish, msg:subscribe for all subjects; msg:publish:SUBJECT, msg:subscribe:SUBJECT for one",
		Backends:    "embedded: (default), nats://HOST:PORT, tls://HOST:PORT (NATS with TLS)",
	},
	permissions: []permission{
		{name: Publish},
		{name: Subscribe},
		{name: publishTo, argument: "SUBJECT", parse: parsedBy(parsePublished)},
		{name: subscribeTo, argument: "SUBJECT", parse: parsedBy(parseSubscribed)},
	},
	backends: []backend{
		{name: BackendEmbedded, placement: OnNodes},
		{name: "nats://", port: "4222", parse: parseNothing},
		{name: "tls://", port: "4222", parse: parseNothing},
	},
	defaults:          Settings{Timeout: DefaultTimeout},
	longestTimeout:    maxTimeout,
	operations:        []string{"publish", "request", "answer", "subscribe"},
	sessionOperations: []string{"unsubscribe", "receive"},
	revoke:            (*Session).cutSubscriptions,
	follow:            (*Session).followSubscriptions,
	close:             func(s *Session) { s.inbox.close() },
})

func parsePublished(pattern string) (string, error) {
	err := ValidatePattern(pattern)
	if err == nil && ofCluster(pattern) {
		err = fmt.Errorf("only nodes can publish to %s subjects; use msg:subscribe:%s to subscribe", ClusterSubject, pattern)
	}
	return pattern, err
}

func parseSubscribed(pattern string) (string, error) { return pattern, ValidatePattern(pattern) }

// PublishTo returns an error unless the instance may publish to a subject.
func (r *Right) PublishTo(subject string) error {
	return r.topic(Publish, publishTo, subject)
}

// SubscribeTo returns an error unless the instance may subscribe to a subject or pattern.
func (r *Right) SubscribeTo(subject string) error {
	return r.topic(Subscribe, subscribeTo, subject)
}

// topic returns an error unless a subject is allowed by the permission for all subjects, or by a
// pattern of the permission for some.
func (r *Right) topic(all, some, subject string) error {
	allows := func(pattern any) bool {
		return covers(pattern.(string), subject) && (!Reserved(subject) || !BeginsWild(pattern.(string)))
	}
	if r.has(all) && allows(">") || slices.ContainsFunc(r.arguments(some), allows) {
		return nil
	}
	return r.lacks(some + clip(subject))
}

// SubscribesToAny returns an error unless the instance may subscribe to at least one subject.
func (r *Right) SubscribesToAny() error {
	if !r.has(Subscribe) && len(r.arguments(subscribeTo)) == 0 {
		return r.lacks(Subscribe)
	}
	return nil
}
