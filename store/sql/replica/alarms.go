package replica

import (
	"context"
	"encoding/binary"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
)

// The alarm of a Durable Object is in the header of its database. So it is part of transactions,
// backups, restores and clones. Each replica notes it when it applies an entry, and keeps it in the
// manifest, so that a new leader opens no files.

// applicationID is the offset of that number in SQLite's header.
const applicationID = 68

func alarmIn(header []byte) *int64 {
	if header == nil { // the block is damaged
		return nil
	}
	return new(int64(binary.BigEndian.Uint32(header[applicationID:]))<<31 | int64(binary.BigEndian.Uint32(header[userVersion:])))
}

func (k key) isObject() bool {
	return k.provider == capability.TypeSQL && strings.HasSuffix(k.name, fact.ObjectEnding)
}

// alarmWatch collects the databases whose alarms may have changed. The lock of the fsm guards it.
type alarmWatch struct {
	changed map[*stored]struct{}
	more    signal
}

// noteAlarmLocked records the alarm of a database after a commit. It is nil if it is unknown.
func (f *fsm) noteAlarmLocked(s *stored, alarm *int64) {
	same := s.alarm != nil && alarm != nil && *s.alarm == *alarm
	if s.alarm = alarm; f.alarms != nil && !same {
		f.alarms.changed[s] = struct{}{}
		f.alarms.more.send()
	}
}

// Lead waits until this node leads, and returns when that or ctx has ended. In between, it calls
// began once, and alarm for each alarm that exists, changes or ends.
func (g *Group) Lead(ctx context.Context, began func(), alarm func(database string, due int64)) {
	s, term := g.awaitLead(ctx)
	if s == nil {
		return
	}
	f, watch := s.State, &alarmWatch{changed: map[*stored]struct{}{}, more: newSignal()}
	f.catchUp(s)
	began()
	f.watchAlarms(watch)
	defer f.watchAlarms(nil)
	for look := time.Tick(time.Second); ctx.Err() == nil; {
		changed := g.Changed()
		if !s.Leads() || s.Raft.CurrentTerm() != term || f.isBroken() {
			return
		}
		f.reportAlarms(watch, alarm)
		select {
		case <-changed:
		case <-watch.more:
		case <-look: // a damaged file may be healed
		case <-ctx.Done():
		}
	}
}

func (g *Group) awaitLead(ctx context.Context) (s *seat, term uint64) {
	for ctx.Err() == nil {
		changed := g.Changed()
		if s, err := g.Leading(); err == nil && !s.State.isBroken() {
			return s, s.Raft.CurrentTerm()
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil, 0
}

// watchAlarms begins a watch with all alarms, or ends it.
func (f *fsm) watchAlarms(watch *alarmWatch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.alarms = watch; watch == nil {
		return
	}
	for _, s := range f.stored {
		if s.isObject() && (s.alarm == nil || *s.alarm != 0) {
			watch.changed[s] = struct{}{}
		}
	}
}

func (f *fsm) reportAlarms(watch *alarmWatch, report func(database string, due int64)) {
	f.mu.Lock()
	changed := watch.changed
	watch.changed = map[*stored]struct{}{}
	f.mu.Unlock()
	for s := range changed {
		f.mu.Lock()
		alarm := s.alarm
		f.mu.Unlock()
		if alarm == nil {
			alarm = f.readAlarm(watch, s)
		}
		if alarm != nil {
			report(s.name, *alarm)
		}
	}
}

// readAlarm reads an alarm that the manifest lacks. If the file is damaged, it returns nil, and
// leaves the database for the next report.
func (f *fsm) readAlarm(watch *alarmWatch, s *stored) *int64 {
	view, header := s.file.View(), make([]byte, applicationID+4)
	defer view.Close()
	if view.Size() == 0 || view.ReadBlock(0, 0, header) == nil {
		return alarmIn(header)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	watch.changed[s] = struct{}{}
	return nil
}
