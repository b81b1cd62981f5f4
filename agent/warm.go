package agent

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// warm returns what should answer an instance's requests instead of cold, which it finishes. With
// --warm, that is a pool whose guests start from a copy of a warmed-up one. If that fails, the
// instance is only slower, so warm returns cold and the reason.
func (hs *handlers) warm(i *instance, cold *requests) (r *requests, whyNot string) {
	paths := i.rec.Load().GetSpec().GetWarm()
	if len(paths) == 0 {
		return cold, ""
	}
	r, err := hs.warmGuests(i, cold, paths)
	if err != nil {
		if i.ctx.Err() == nil {
			i.out.remark("guests are not warm: %s", err)
		}
		return cold, i.shown(err.Error())
	}
	if cold.program != nil {
		r.program = hs.newProgram(i, r)
		hs.objects.Offer(r.program)
	}
	hs.finishRequests(cold, 0)
	return r, ""
}

func (hs *handlers) warmGuests(i *instance, cold *requests, paths []string) (_ *requests, err error) {
	r := newRequests(i, cold.module, cold.env)
	if r.pool, err = hs.engine.NewWarmingPool(r.module); err != nil {
		return nil, err //nolint:wrapcheck // it is the whole reason
	}
	r.goesOn = cold.goesOn
	defer func() {
		if err != nil {
			hs.finishRequests(r, 0)
		}
	}()
	for _, path := range paths {
		if err := hs.tryToEnd(i, r, path); err != nil {
			return nil, fmt.Errorf("GET %s: %w", path, err)
		}
	}
	if err := r.pool.EndWarming(); err != nil {
		return nil, err //nolint:wrapcheck // likewise
	}
	// Some guests can answer only once, or need a connection that has ended with their request.
	for _, path := range paths {
		if err := hs.tryToEnd(i, r, path); err != nil {
			return nil, fmt.Errorf("GET %s fails in a warm guest: %w", path, err)
		}
	}
	return r, nil
}

// tryToEnd sends a request that must succeed, and waits until its guest has ended.
func (hs *handlers) tryToEnd(i *instance, r *requests, path string) error {
	status, err := hs.try(i, r, path)
	if err != nil {
		return err
	}
	if status >= http.StatusBadRequest {
		return fmt.Errorf("status %d", status)
	}
	late := time.AfterFunc(tryWithin, func() { r.interruptAll(errClosed) })
	defer late.Stop()
	defer context.AfterFunc(i.ctx, func() { late.Reset(0) })()
	r.ended.Wait()
	return nil
}
