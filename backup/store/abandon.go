package store

import (
	"context"
	"time"
)

// running has a token for each call that can't be interrupted. It limits the goroutines that a
// hanging mount keeps.
var running = make(chan struct{}, 32)

// abandonable waits for a call that can't be interrupted, until ctx ends or a time has passed. The
// call may go on after that.
func abandonable[T any](ctx context.Context, limit time.Duration, call func() (T, error)) (none T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if ctx.Err() != nil {
		return none, ctx.Err()
	}
	select {
	case running <- struct{}{}:
	case <-ctx.Done():
		return none, ctx.Err()
	}
	var (
		result T
		err    error
		done   = make(chan struct{})
	)
	go func() {
		result, err = call()
		<-running
		close(done)
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// timeFor returns the limit for reading or writing a file, whose sync shows no progress. It allows
// for 64 KiB per second.
func timeFor(size int) time.Duration { return callTime + time.Duration(size>>16)*time.Second }
