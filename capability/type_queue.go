package capability

import (
	"fmt"
	"slices"
	"strings"
)

// TypeQueue is the type of the providers that implement [Queues].
const TypeQueue = "queue"

// The permissions of the type queue. Those that end in a colon are followed by a name.
const (
	QueueSend   = "queue:send"
	QueueSendTo = QueueSend + ":" // a queue other than those of the app; it may end with *
	// queueWork lets a worker take jobs. It isn't declared, so only [WorkGrant] gives it.
	queueWork = "queue:work:"
)

// DefaultQueueQuota is the size of a queue whose provider sets no quota, in bytes.
const DefaultQueueQuota = 256 << 20

var _ = register(providerType{
	name: TypeQueue,
	help: Help{
		Provides:    "queues of jobs",
		Permissions: "queue:send for the queues of the app; queue:send:NAME, APP/NAME or PREFIX* for others",
		Backends:    "raft: (default, in the replicated database of the app)",
		Settings:    "quota (of each queue)",
	},
	permissions: []permission{
		{name: QueueSend},
		{name: QueueSendTo, argument: "NAME", parse: parseQueuePattern},
	},
	backends:       []backend{{name: BackendRaft, placement: OnVoters}},
	group:          DatabasesGroup,
	defaults:       Settings{Timeout: DefaultTimeout, QueueQuota: DefaultQueueQuota},
	longestTimeout: maxTimeout,
	quotas:         []quota{{ConfigQuota, func(s *Settings) *int64 { return &s.QueueQuota }}},
	operations:     []string{"send"},
})

func parseQueuePattern(permission, pattern string) (any, error) {
	example := pattern
	prefix, open := strings.CutSuffix(pattern, "*")
	if open {
		example = prefix + "0"
	}
	q, err := ParseQueue("", example)
	switch {
	case err != nil:
		return nil, fmt.Errorf("invalid permission %q; want %[2]sNAME, %[2]sAPP/NAME, %[2]sPREFIX* or %[2]s*",
			permission+pattern, permission)
	case open:
		return namePattern(pattern), nil
	}
	return namePattern(q.String()), nil
}

// Queue returns the queue that a caller means by a name, or an error unless it may send jobs to it.
// A name without a slash is that of a queue of the caller's app, unless a permission has exactly
// this name.
func (r *Right) Queue(c *Caller, name string) (QueueName, error) {
	app, patterns := c.App, r.arguments(QueueSendTo)
	if slices.Contains(patterns, any(namePattern(name))) {
		app = ""
	}
	q, err := ParseQueue(app, name)
	if err != nil {
		return q, err
	}
	own := q.Database == c.Database()
	matches := func(a any) bool {
		p := a.(namePattern) //nolint:forcetypeassert // of parseQueuePattern
		return p.matches(q.String()) || p.matches(q.Full())
	}
	switch {
	case own && r.has(QueueSend), slices.ContainsFunc(patterns, matches):
		return q, nil
	case own:
		return q, r.lacks(QueueSend)
	}
	return q, r.lacks(QueueSendTo + q.String())
}
