package client

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Ask makes a call and retries it for up to --timeout if that may help. The call must be
// idempotent.
func Ask[Request, Response any](
	ctx context.Context, c *Client, call func(context.Context, Request, ...grpc.CallOption) (Response, error), req Request,
) (resp Response, err error) {
	if err := c.prepare(ctx); err != nil {
		return resp, err
	}
	return rpc.Ask(ctx, c.Timeout, call, req)
}

// Persist is [rpc.Persist] with --timeout.
func (c *Client) Persist(ctx context.Context, attempt func(context.Context) error) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	return rpc.Persist(ctx, c.Timeout, attempt)
}

// Limits of the wait between two attempts of [Client.Follow].
const (
	followWaitFirst = 50 * time.Millisecond
	FollowWaitMost  = 500 * time.Millisecond
)

// Follow keeps a stream open. It calls once, which opens the stream, reads it to its end and
// reports whether anything came. once returns nil when nothing more will come. If the stream
// breaks, Follow opens it again and gives up after an outage of --timeout.
func (c *Client) Follow(ctx context.Context, once func(context.Context) (came bool, err error)) error {
	wait, well := retry.Backoff{First: followWaitFirst, Most: FollowWaitMost}, time.Now()
	for {
		began := time.Now()
		came, err := once(ctx)
		if err == nil || !rpc.Retryable(err) {
			return err
		}
		// A stream that was open for a long time was working, even if nothing came.
		if came || time.Since(began) > c.Timeout {
			wait.Reset()
			well = time.Now()
		}
		if time.Since(well) > c.Timeout || !wait.Wait(ctx) {
			return err
		}
	}
}

// Transfer repeats a call that carries much data like [Ask]. It fails after patience without
// progress. If the user has set --timeout, it fails after that and the extra time instead.
func (c *Client) Transfer(ctx context.Context, patience, extra time.Duration, attempt func(context.Context) error) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	if !c.IsSet("timeout") {
		return rpc.Transfer(ctx, c.Timeout+extra, patience, attempt)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout+extra)
	defer cancel()
	return rpc.Retry(ctx, attempt)
}
