package access

import (
	"context"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The types of the events that this package announces.
const (
	eventDenied       = "auth.denied"
	eventTokenCreated = "token.created"
	eventTokenRevoked = "token.revoked"
	eventNodeRevoked  = "node.revoked"
)

// denialsEvery is the shortest time between two events about refusals of the same caller. All
// callers who can't prove who they are count as one, so that they can't push out other events.
const denialsEvery = time.Minute

// denials limits how many refusals are announced.
type denials struct {
	mu    sync.Mutex // guards known
	known map[string]*denial
}

type denial struct {
	told  time.Time
	since int // refusals since then
}

// add counts a refusal. It reports whether to announce it, and how many earlier ones were not
// announced.
func (d *denials) add(caller string, now time.Time) (notTold int, tell bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	one := d.known[caller]
	if one != nil && now.Sub(one.told).Abs() < denialsEvery {
		one.since++
		return 0, false
	}
	if one != nil {
		notTold = one.since
	}
	// Callers whose refusals were all announced need no entry.
	maps.DeleteFunc(d.known, func(_ string, old *denial) bool { return old.since == 0 && now.Sub(old.told).Abs() >= denialsEvery })
	if d.known == nil {
		d.known = map[string]*denial{}
	}
	d.known[caller] = &denial{told: now}
	return notTold, true
}

// Denied announces that a call was refused. It does nothing for most refusals of a caller who tries
// again and again.
func (s *Server) Denied(ctx context.Context, call rpc.Audited) {
	caller := call.Caller.String()
	notTold, tell := s.denials.add(caller, time.Now())
	if !tell {
		return
	}
	details := map[string]string{"caller": caller, "method": call.Method, "error": rpc.FromError(call.Err).Message}
	if call.Addr != "" {
		details["addr"] = call.Addr
	}
	if notTold > 0 {
		details["not_told"] = strconv.Itoa(notTold)
	}
	s.log.WarnContext(ctx, "denied a call", "method", call.Method, "addr", call.Addr, "err", call.Err)
	s.announce(&pb.Event{Type: eventDenied, Name: call.Caller.User.GetName(), Details: tracing.Details(ctx, details)})
}

// announceChange announces a change of who may use the cluster.
func (s *Server) announceChange(ctx context.Context, kind, nodeID, name string, details map[string]string) {
	if by, ok := rpc.CallerOf(ctx); ok {
		details["by"] = by.String()
	}
	s.announce(&pb.Event{Type: kind, NodeId: nodeID, Name: name, Details: tracing.Details(ctx, details)})
}
