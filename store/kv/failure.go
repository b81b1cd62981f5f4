package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/wasmatrix/wasmatrix/capability"
)

var errStopped = capability.Errorf(capability.Unavailable, "the provider was stopped")

// wrap returns err as a [capability.Error] without secrets. Errors of the backend and its client
// library get the status that [diagnose] returns, except those caused by the end of the context.
func wrap(ctx context.Context, b capability.Backend, err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*capability.Error](err); ok {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || ctx.Err() != nil {
		cause := ctx.Err()
		if cause == nil {
			cause = context.DeadlineExceeded // a timeout of the client library
		}
		return capability.FromError(fmt.Errorf("%s: %w", b, cause))
	}
	status, advice := diagnose(err)
	text := err.Error()
	if clean := b.Scrub(text); clean != text { // don't wrap err, which has the secret
		return capability.Errorf(status, "%s: %s%s", b, advice, clean)
	}
	return capability.Errorf(status, "%s: %s%w", b, advice, err)
}

// diagnose returns the status for an error of a server, and what to do about it.
func diagnose(err error) (s capability.Status, advice string) {
	switch {
	case redisSays(err, "OOM"):
		return capability.Exhausted, "the server is full; delete keys or raise its maxmemory: "
	case redisSays(err, "READONLY"):
		return capability.Unavailable, "the server is a read-only replica; use the address of the primary: "
	case errors.Is(err, rpctypes.ErrNoSpace):
		return capability.Exhausted, "the server is full; compact and defragment it, and disarm its alarm: "
	case errors.Is(err, rpctypes.ErrRequestTooLarge):
		return capability.Exhausted, "raise the server's max-request-bytes: "
	case jetStreamIsFull(err):
		return capability.Exhausted, "the server is full; delete keys or raise the limits of JetStream: "
	}
	return capability.Unavailable, ""
}

// redisSays reports whether err is an error of Redis with this code. Before Redis 7, errors of
// scripts have it in the middle.
func redisSays(err error, code string) bool {
	said, ok := errors.AsType[redis.Error](err)
	return ok && (strings.HasPrefix(string(said), code+" ") || strings.Contains(string(said), ": -"+code+" "))
}

// jetStreamIsFull reports whether a stream, an account or a server has reached a limit.
func jetStreamIsFull(err error) bool {
	e, ok := errors.AsType[*jetstream.APIError](err)
	if !ok {
		return false
	}
	switch e.ErrorCode { // the client library has no names for these
	case 10002, 10023, 10028, 10047: // resources of the account or server
		return true
	case 10077: // not stored; the description has the reason
		return strings.Contains(e.Description, "maximum")
	}
	return false
}
