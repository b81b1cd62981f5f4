package objects

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/clock"
)

const (
	// An alarm that has failed runs again after firstRetry, and then after twice as long each time.
	// The guest gives it up after six retries. If no guest gets that far, they go on, up to 2^10 times
	// as far apart.
	firstRetry, mostDoublings = 2 * time.Second, 10
	// lastRetry is the retry in which the guest gives up, and replies with givenUp.
	lastRetry, givenUp = 6, "given up"
	// alarmTime is how long an alarm may run.
	alarmTime = 15 * time.Minute
	// A class starts up to startingAlarms at once. One that takes longer than startingTime makes room.
	startingAlarms, startingTime = 8, 250 * time.Millisecond
	// clockLook is how often a waiting alarm looks at the clock, which may have been set.
	clockLook = 10 * time.Minute
)

// alarms rings the alarms of all objects. The databases have them, and report each change. A guest
// deletes its alarm when that has run.
type alarms struct {
	ring  func(database string, retries int) error
	clock *clock.Clock

	ringing sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and those of all alarms; comes after the host's
	all     map[string]*alarm
	classes map[string]*dueAlarms // by their prefixes
}

type alarm struct {
	database string
	due      int64 // milliseconds since 1970; 0 after it was deleted
	retries  int
	timer    *time.Timer
	taken    bool // it is due or running
}

// dueAlarms has those of a class.
type dueAlarms struct {
	queue    []*alarm
	starting int
	offers   int  // how often a program was offered
	paused   bool // the class has no program
}

// set notes the alarm of a database.
func (all *alarms) set(database string, due int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	a := all.all[database]
	if a == nil {
		a = &alarm{database: database}
	}
	if a.due != due {
		if a.due, a.retries = due, 0; !a.taken {
			all.scheduleLocked(a, 0)
		}
	}
}

// scheduleLocked lets an alarm wait for its time, and at least for a pause.
func (all *alarms) scheduleLocked(a *alarm, pause time.Duration) {
	if a.taken = false; a.timer != nil {
		a.timer.Stop()
	}
	if a.due == 0 {
		delete(all.all, a.database)
		return
	}
	if all.all == nil {
		all.all, all.classes = map[string]*alarm{}, map[string]*dueAlarms{}
	}
	all.all[a.database] = a
	a.timer = time.AfterFunc(max(pause, min(time.Until(time.UnixMilli(a.due)), clockLook)), func() { all.expire(a) })
}

func (all *alarms) expire(a *alarm) {
	all.mu.Lock()
	defer all.mu.Unlock()
	switch prefix := fact.ClassPrefix(a.database); {
	case a.taken || all.all[a.database] != a:
	case time.Now().UnixMilli() < a.due:
		all.scheduleLocked(a, 0)
	case all.clock.Due(time.Now()).UnixMilli() < a.due: // an alarm that has rung early is gone
		all.scheduleLocked(a, clock.RoundEvery)
	default:
		if all.classes[prefix] == nil {
			all.classes[prefix] = &dueAlarms{}
		}
		due := all.classes[prefix]
		a.taken, due.queue = true, append(due.queue, a)
		all.startLocked(due)
	}
}

func (all *alarms) startLocked(due *dueAlarms) {
	for len(due.queue) > 0 && due.starting < startingAlarms && !due.paused {
		a := due.queue[0]
		if due.queue = due.queue[1:]; a.due == 0 || time.Now().UnixMilli() < a.due {
			all.scheduleLocked(a, 0)
			continue
		}
		due.starting++
		was, offers := *a, due.offers
		all.ringing.Go(func() { all.run(due, a, was, offers) })
	}
}

// run rings an alarm. was and offers are from when it began.
func (all *alarms) run(due *dueAlarms, a *alarm, was alarm, offers int) {
	started := sync.OnceFunc(func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		due.starting--
		all.startLocked(due)
	})
	defer started()
	defer time.AfterFunc(startingTime, started).Stop()
	err := all.ring(a.database, was.retries)
	all.mu.Lock()
	defer all.mu.Unlock()
	switch {
	case all.all[a.database] != a:
	case a.due != was.due:
		all.scheduleLocked(a, 0)
	case errors.Is(err, errNoProgram):
		due.paused, due.queue = due.offers == offers, append(due.queue, a)
		all.startLocked(due)
	case failureOf(err) == Reset:
		a.retries++
		all.scheduleLocked(a, firstRetry<<min(was.retries, mostDoublings))
	default: // after a success, its deletion is reported in a moment
		all.scheduleLocked(a, firstRetry)
	}
}

// resume rings the alarms that have waited for a program.
func (all *alarms) resume(prefix string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if due := all.classes[prefix]; due != nil {
		due.offers, due.paused = due.offers+1, false
		all.startLocked(due)
	}
}

// clear forgets all alarms, and waits for those that run.
func (all *alarms) clear() {
	defer all.ringing.Wait()
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, a := range all.all {
		a.timer.Stop()
	}
	for _, due := range all.classes {
		due.queue = nil
	}
	all.all, all.classes = nil, nil
}

// ring lets an object run its alarm. A reply with a value says that the handler has failed.
func (h *Host) ring(database string, retries int) error {
	e := &Event{Kind: AlarmEvent, Retries: retries}
	if err := h.post(database, nil, e); err != nil {
		return err
	}
	defer time.AfterFunc(alarmTime, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		e.object.resetLocked(Errorf(Reset, "its alarm has run for %s, which is the limit", alarmTime))
	}).Stop()
	m, err := e.await(context.Background()) // the end of the leadership resets the object
	if m.Discard(); m.Value == givenUp || retries >= lastRetry && failureOf(err) == Reset {
		h.reportAlarm(database)
	}
	if m.Value != "" && m.Value != givenUp {
		return Errorf(Reset, "the alarm has failed")
	}
	return err
}

// reportAlarm tells the program of an object that its alarm has used up its retries.
func (h *Host) reportAlarm(database string) {
	prefix := fact.ClassPrefix(database)
	h.mu.Lock()
	p := h.programLocked(prefix)
	h.mu.Unlock()
	if p != nil && p.AlarmFailed != nil {
		id, _ := p.Classes[prefix].ID(database) // as in [Guest.run]
		p.AlarmFailed(p.Classes[prefix].Name + " " + id)
	}
}
