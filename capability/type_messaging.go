package capability

// TypeMessaging is the type of the providers that implement [Messaging].
const TypeMessaging = "messaging"

// The permissions of the type messaging. Those that end in a colon are followed by a name.
const (
	Publish     = "msg:publish"
	Subscribe   = "msg:subscribe"
	publishTo   = Publish + ":"
	subscribeTo = Subscribe + ":"
)

// PublishTo returns an error unless the instance may publish to a subject.
func (r *Right) PublishTo(subject string) error {
	return r.topic(r.publish, publishTo, subject)
}

// SubscribeTo returns an error unless the instance may subscribe to a subject or pattern.
func (r *Right) SubscribeTo(subject string) error {
	return r.topic(r.subscribe, subscribeTo, subject)
}

func (r *Right) topic(allowed []string, prefix, subject string) error {
	for _, pattern := range allowed {
		if covers(pattern, subject) && (!Reserved(subject) || !BeginsWild(pattern)) {
			return nil
		}
	}
	return r.lacks(prefix + clip(subject))
}

// SubscribesToAny returns an error unless the instance may subscribe to at least one subject.
func (r *Right) SubscribesToAny() error {
	if len(r.subscribe) == 0 {
		return r.lacks(Subscribe)
	}
	return nil
}
