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
	// provenAfter is how long a command must run with new secrets, or a server once it has started.
	provenAfter = time.Second
	// renewedRequests is how long the requests of guests with old secrets may take to finish.
	renewedRequests = 30 * time.Second
)

// errRenewal ends the run of a command that gets new secrets.
var errRenewal = errors.New("a secret has changed")

// secretsTrial is an attempt to run guests with new secrets.
type secretsTrial struct {
	before, next *environment
	answered     bool        // the guests answer a request for their route, so the new ones must, too
	failure      chan string // gets why they failed, or ""; it has room for that
}

// isAlike reports whether no variable changes, as when a failed change is taken back.
func (t *secretsTrial) isAlike() bool { return maps.Equal(t.before.variables, t.next.variables) }

// secretsRun is a run of a command or a process that has secrets.
type secretsRun struct {
	interrupt context.CancelCauseFunc
	trial     *secretsTrial // may be nil
}

// offer begins a trial.
func (i *instance) offer(t *secretsTrial) {
	s, spec := i.secrets, i.rec.Load().GetSpec()
	alike := t.isAlike()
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
	if s.run == nil || s.failing { // nothing can get worse
		t.failure <- ""
	} else {
		s.trial = t
	}
	if s.run != nil {
		s.run.interrupt(errRenewal)
	}
}

// during returns the context of a command's run, which new secrets end. The caller must call
// [secrets.begin] when the guest has started, and over with its end.
func (s *secrets) during(ctx context.Context) (_ context.Context, over func(end) end) {
	if s == nil {
		return ctx, func(e end) end { return e }
	}
	ctx, interrupt := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.renewed:
	default:
	}
	run := &secretsRun{interrupt: interrupt, trial: s.trial}
	s.run = run
	return ctx, func(e end) end {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case ctx.Err() != nil || e.held: // somebody else has ended it
		case !s.decideLocked(run.trial, e.why):
			s.failing = e.failed()
		case e.failed():
			e.held = !e.spent // it runs again at once, without using up a retry
		}
		interrupt(nil)
		s.run = nil
		return e
	}
}

// begin notes that the guest of the current run has started. A server has passed its check by then.
func (s *secrets) begin() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.run
	time.AfterFunc(provenAfter, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if run != nil && s.run == run {
			s.failing = false
			s.decideLocked(run.trial, "")
		}
	})
}

// onTrial returns the trial that the current run decides, or nil.
func (s *secrets) onTrial() *secretsTrial {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run == nil || s.run.trial != s.trial {
		return nil
	}
	return s.trial
}

// decideLocked ends the trial of a run. It reports false if there is none, or if it has ended.
func (s *secrets) decideLocked(t *secretsTrial, failure string) bool {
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
	var offered chan *secretsTrial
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
			if err := hs.replaceGuests(i, old, t); err != nil {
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
func (hs *handlers) replaceGuests(i *instance, old *requests, t *secretsTrial) error {
	r, err := hs.openRequests(i, old.module, t.next.variables)
	if err != nil {
		return err
	}
	if err := hs.check(i.ctx, i, r, t.answered, time.Now(), recheckWithin, nil); err != nil {
		hs.finishRequests(r, 0)
		return err
	}
	r, _ = hs.warm(i, r) // the log has the reason
	i.secrets.now.Store(t.next)
	hs.publish(i, r)
	return nil
}
