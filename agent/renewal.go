package agent

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// When a secret changes, an instance keeps its id and its spec, and only its guests are replaced.
// If they fail with the new value, it returns to the earlier one, as an update would.

const (
	// provenAfter is how long a command must run with new secrets.
	provenAfter = time.Second
	// renewedRequests is how long the requests of guests with old secrets may take to finish.
	renewedRequests = 30 * time.Second
)

// errRenewal ends the run of a command that gets new secrets.
var errRenewal = errors.New("a secret has changed")

// trial is an attempt to run guests with new secrets.
type trial struct {
	before, next *environment
	failure      chan string // gets why they failed, or ""; it has room for that
}

// offer begins a trial.
func (i *instance) offer(t *trial) {
	s, spec := i.secrets, i.rec.Load().GetSpec()
	alike := maps.Equal(t.before.variables, t.next.variables) // a failed change was taken back
	if fact.ServesHTTP(spec) && !spec.GetProcess() && !alike {
		select {
		case s.offered <- t:
		case <-i.ctx.Done():
		}
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Store(t.next)
	if alike || !fact.TraitsOf(spec).Resident { // a run that has begun is never repeated
		t.failure <- ""
		return
	}
	wake.Up(s.renewed)
	if s.interrupt == nil { // no guest runs, so nothing can get worse
		t.failure <- ""
		return
	}
	s.trial = t
	s.interrupt(errRenewal)
}

// during returns the context of a command's run, which new secrets end. The caller must call begun
// when the guest runs, and over with its end.
func (s *secrets) during(ctx context.Context) (_ context.Context, begun func(), over func(end) end) {
	if s == nil {
		return ctx, func() {}, func(e end) end { return e }
	}
	ctx, interrupt := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.renewed:
	default:
	}
	s.interrupt = interrupt
	t, stop := s.trial, func() bool { return false }
	begun = func() { stop = time.AfterFunc(provenAfter, func() { s.decide(t, "") }).Stop }
	return ctx, begun, func(e end) end {
		stop()
		if ctx.Err() == nil && s.decide(t, e.why) && e.failed() {
			e.held = !e.spent // it runs again at once, without using up a retry
		}
		interrupt(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.interrupt = nil
		return e
	}
}

// decide ends the trial of a command. It reports false if there is none, or if it has ended before.
func (s *secrets) decide(t *trial, failure string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t == nil || s.trial != t {
		return false
	}
	if s.trial = nil; failure != "" {
		s.now.Store(t.before)
	}
	t.failure <- failure
	return true
}

// backOff waits before a restart. New secrets end the wait, because the old ones may be why the
// guest failed. It reports false if the instance must end.
func (i *instance) backOff(d time.Duration) bool {
	if i.secrets == nil {
		return retry.Pause(i.ctx, d)
	}
	select {
	case <-time.After(d):
	case <-i.secrets.renewed:
	case t := <-i.secrets.offered:
		i.secrets.now.Store(t.next)
		t.failure <- ""
	case <-i.ctx.Done():
		return false
	}
	return true
}

// renewUntilStopped replaces the guests that serve HTTP requests whenever their secrets change. It
// returns when the instance was stopped, and all requests have finished.
func (hs *handlers) renewUntilStopped(i *instance) {
	var offered chan *trial
	if i.secrets != nil {
		offered = i.secrets.offered
	}
	var finishing sync.WaitGroup
	defer finishing.Wait()
	for {
		old := i.requests.Load()
		select {
		case <-i.ctx.Done():
			hs.finishRequests(old, finishWithin(i))
			return
		case t := <-offered:
			if err := hs.replaceGuests(i, old, t.next); err != nil {
				t.failure <- i.shown(err.Error())
				continue
			}
			t.failure <- ""
			finishing.Go(func() {
				defer context.AfterFunc(i.ctx, func() { time.AfterFunc(finishWithin(i), func() { old.interruptAll(errClosed) }) })()
				hs.finishRequests(old, renewedRequests)
			})
		}
	}
}

// replaceGuests sends further requests to guests with another environment, if those pass the checks
// of an update. They get a pool of their own: the memory of the old ones may contain the old
// values.
func (hs *handlers) replaceGuests(i *instance, old *requests, env *environment) error {
	r, err := hs.openRequests(i, old.module, env.variables)
	if err != nil {
		return err
	}
	tryFirst := i.rec.Load().GetSpec().GetHttpCheck() == "" && hs.tryRoute(i, old) == nil
	if err := hs.check(i.ctx, i, r, tryFirst, time.Now(), recheckWithin); err != nil {
		hs.finishRequests(r, 0)
		return err
	}
	r, _ = hs.warm(i, r) // the log has the reason
	i.secrets.now.Store(env)
	hs.publish(i, r)
	return nil
}
