package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// How often the node renews its lease while an instance depends on it. That is four times per
	// lease, so two failures in a row are harmless.
	contactEvery = time.Second
	// The delay before a retry, also used while an instance waits for the leader's permission.
	contactAgain = 200 * time.Millisecond
	// Limit for one attempt.
	contactTimeout = time.Second
)

// keepContact renews the node's lease from the leader while the agent runs instances that must stop
// without one.
func keepContact(ctx context.Context, a *agent.Agent, leader pb.ControlPlaneServiceClient, log *slog.Logger) error {
	for {
		var next <-chan time.Time
		if req := a.ContactRequest(); req != nil {
			sent := time.Now()
			call, cancel := context.WithTimeout(ctx, contactTimeout)
			resp, err := leader.RenewContact(call, req)
			cancel()
			if err == nil {
				err = a.Contact(sent, resp)
			}
			next = time.After(contactEvery)
			if err != nil || len(resp.GetCleared()) < len(req.GetWaiting()) {
				next = time.After(contactAgain)
			}
			if err != nil && ctx.Err() == nil {
				log.DebugContext(ctx, "could not renew the lease from the leader; retrying", "err", err)
			}
		}
		select {
		case <-a.ContactWanted():
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}
