package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// hide deletes the last object of each stream, and returns a function that puts them back.
func (c *world) hide(some ...*stream) (putBack func()) {
	contents := map[string][]byte{}
	for _, s := range some {
		contents[s.names()[0]] = c.get(s.names()[0])
		c.replace(s.names()[0], nil)
	}
	return func() {
		for name, content := range contents {
			c.replace(name, content)
		}
	}
}

// wantClaims lets a new leader check the backup. All states that it then claims must be there.
func (c *world) wantClaims(states map[time.Time]string, losses int) {
	c.Helper()
	c.w = c.leader(c.w.term + 1)
	c.commit(interval, tidyEvery)
	if len(c.reach.GetLosses()) != losses || c.w.oldest == 0 {
		c.Errorf("it reaches back to %s with %v, want %d losses", moment(c.w.oldest), c.reach, losses)
	}
	for at, want := range states {
		if !slices.ContainsFunc(c.reach.GetLosses(), func(l *pb.BackupLoss) bool {
			return !at.Before(l.GetFrom().AsTime()) && at.Before(l.GetTo().AsTime())
		}) {
			if got, _, err := c.read(at); !strings.HasPrefix(got, want+" ") || strings.Contains(got, "without") {
				c.Errorf("at %s, the backup has %q, %v; want the key %s", at, got, err, want)
			}
		}
	}
}

// A new base once hid that all earlier restore points were gone.
func TestLostObjectsAreReportedUntilTheyAreBack(t *testing.T) {
	for what, test := range map[string]struct {
		lose   func(log, rollups, bases []*stream) []*stream
		losses int
	}{
		"the only base":        {func(_, _, bases []*stream) []*stream { return bases }, 1},
		"everything":           {func(log, rollups, bases []*stream) []*stream { return slices.Concat(log, rollups, bases) }, 1},
		"a rollup":             {func(_, rollups, _ []*stream) []*stream { return rollups[:1] }, 0},
		"a rollup and its day": {func(log, rollups, _ []*stream) []*stream { return append(log[:1], rollups[0]) }, 1},
		"an older increment":   {func(log, _, _ []*stream) []*stream { return log[:1] }, 1},
		"an increment":         {func(log, _, _ []*stream) []*stream { return log[5:6] }, 1},
		"the last increments":  {func(log, _, _ []*stream) []*stream { return log[5:] }, 1},
	} {
		t.Run(what, func(t *testing.T) {
			c, states := newArchive(t), map[time.Time]string{}
			for range 4 {
				c.commit(day / 2)
				states[c.now()] = fmt.Sprint(c.commits)
			}
			c.commit(slices.Repeat([]time.Duration{interval}, 2*claimsKept)...)
			states[c.now().Add(-interval)] = fmt.Sprint(c.commits - 1)
			putBack := c.hide(test.lose(c.streams(logDir), c.streams(rollupDir), c.streams(baseDir))...)
			c.wantClaims(states, test.losses)
			putBack()
			c.wantClaims(states, 0)
			if c.lossesFound != test.losses {
				t.Errorf("%d losses were announced", c.lossesFound)
			}
		})
	}
}

// The status once claimed such moments, but a restore got an earlier one.
func TestChangesThatTheHistoryHasForgottenAreListedAsLost(t *testing.T) {
	c, states := newArchive(t), map[time.Time]string{}
	commit := func(saved bool) {
		c.commits++
		*c.clock = c.now().Add(time.Minute)
		states[c.now()], c.committed = fmt.Sprint(c.commits), c.now()
		if !saved {
			c.forgotten = c.commits
			*c.clock = c.now().Add(time.Minute)
		}
		c.must(c.round(0))
	}
	commit(true)
	from := c.now()
	commit(false)
	commit(false)
	to := c.now()
	commit(true)
	c.wantClaims(states, 1)
	for _, l := range c.reach.GetLosses() {
		if !l.GetFrom().AsTime().Equal(from) || !l.GetTo().AsTime().Equal(to) {
			t.Errorf("the loss is %v, want it from %s to %s", l, from, to)
		}
	}
	if hasNewLoss(c.reach.GetLosses(), c.now()) {
		t.Error("it causes a warning about missing objects, and keeps old entries from being pruned")
	}
}

func TestMissingIncrementIsNewsAlsoBeforeAnUnwrittenPeriod(t *testing.T) {
	c := newArchive(t)
	c.commit(interval, interval)
	c.forgotten, c.committed = c.commits+1, c.now().Add(interval)
	c.commit(interval, 2*day)
	c.wantClaims(nil, 1)
	c.hide(c.streams(logDir)[0])
	c.wantClaims(nil, 1)
	if !hasNewLoss(c.reach.GetLosses(), c.now()) {
		t.Errorf("there is no warning for %v", c.reach)
	}
}

func TestUnwrittenPeriodBeginsWhenTheDatabasesWereLastSaved(t *testing.T) {
	c := newArchive(t)
	c.commit(interval)
	from := c.now()
	c.behind, c.committed = errors.New("no current copy"), from.Add(time.Second)
	c.fails("databases left out")
	c.behind, c.forgotten = nil, c.commits
	c.must(c.round(interval))
	c.wantClaims(nil, 1)
	for _, l := range c.reach.GetLosses() {
		if !l.GetFrom().AsTime().Equal(from) {
			t.Errorf("the loss is %v, want it from %s", l, from)
		}
	}
}

func TestManyUnwrittenPeriodsAreMerged(t *testing.T) {
	var r reach
	for n := range int64(2 * mostLosses) {
		r.add(period{from: 2 * n, to: 2*n + 1, unwritten: true})
	}
	if len(r.losses) != mostLosses || r.losses[mostLosses-1].to != 4*mostLosses-1 {
		t.Errorf("got %v", r.losses)
	}
}

func TestPruningIsNoLossAndEndsOne(t *testing.T) {
	c := newWorld(t)
	c.commit(slices.Repeat([]time.Duration{10 * day}, 5)...)
	c.wantClaims(nil, 0)
	c.hide(c.streams(baseDir)[0])
	c.wantClaims(nil, 1)
	c.commit(20*day, 20*day)
	c.wantClaims(nil, 0)
}

func TestNothingOfAMissingBaseIsDeletedAtOnce(t *testing.T) {
	c := newWorld(t)
	c.archive = 5 << 20 // two objects
	c.commit(interval)
	states := map[time.Time]string{c.now(): "1"}
	c.archive, c.module = 0, "two"
	c.commit(tidyEvery, tidyEvery)
	putBack := c.hide(c.streams(baseDir)...)
	c.wantClaims(states, 1)
	c.wantClaims(states, 1)
	putBack()
	c.wantClaims(states, 0)
}

// hiccup is a storage that fails some downloads of a base, or answers with other bytes.
type hiccup struct {
	store.Store

	left *atomic.Int32
	err  error
}

func (s hiccup) Get(ctx context.Context, name string) ([]byte, error) {
	if strings.HasPrefix(name, baseDir) && s.left.Add(-1) >= 0 {
		return nil, s.err
	}
	return s.Store.Get(ctx, name)
}

func TestPassingErrorDoesNotSpoilABase(t *testing.T) {
	for err, times := range map[error]int32{store.ErrMissing: 2, nil: 1} {
		t.Run(fmt.Sprint(err), func(t *testing.T) {
			c, left := newArchive(t), &atomic.Int32{}
			left.Store(times)
			c.w.to.Store = hiccup{c.w.to.Store, left, err}
			for left.Load() >= 0 && c.now().Sub(start) < 2*day {
				c.must(c.round(tidyEvery))
			}
			if bases := len(c.streams(baseDir)); bases != 1 || left.Load() >= 0 {
				t.Errorf("there are %d bases, and %d errors are left", bases, left.Load())
			}
		})
	}
}

func TestListedBaseThatStaysMissingIsALoss(t *testing.T) {
	c, left := newArchive(t), &atomic.Int32{}
	left.Store(mostUnread)
	c.w.to.Store = hiccup{c.w.to.Store, left, store.ErrMissing}
	for range 24 + mostUnread + 2 {
		c.must(c.round(tidyEvery))
	}
	if c.lossesFound != 1 {
		t.Errorf("its reach is %v", c.reach)
	}
}

func TestLossIsAnEventAndAWarningForADay(t *testing.T) {
	c := newWorld(t)
	s, events := c.service(), 0
	s.cfg.Event = func(*pb.Event) { events++ }
	c.must(s.change(t.Context(), func(*pb.BackupSettings) (*pb.BackupSettings, error) { return c.settings, nil }))
	check := func(oldest int64, losses, warnings int) {
		t.Helper()
		_, err := s.recordReach(t.Context(), s.job(), reach{oldest: oldest})
		if err != nil || events != losses || len(s.Status().GetLosses()) != losses || len(s.Warnings()) != warnings {
			t.Errorf("got %d events, the warnings %q and the status %v, %v", events, s.Warnings(), s.Status(), err)
		}
	}
	check(2, 0, 0)
	check(3, 1, 1)
	*c.clock = c.now().Add(lossIsNew)
	check(3, 1, 0)
}
