package history

import "time"

// Full reports whether the log has filled its room, and then returns the time to which it reaches
// for all apps except previews.
func (l *Log) Full() (since time.Time, full bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.cfg.Room(l.bytes)
	// Whole segments give way, so a full log leaves some room.
	if l.bytes == 0 || l.bytes < room-min(room/2, max(room/20, room/thinAhead+2*segmentBytes)) {
		return since, false
	}
	tail := l.tailLocked()
	removed := cutoffsOf(tail)
	last := removed.lastOfProduction()
	if last == nil && len(removed) > 0 && tail[0].GetAfter() == 0 { // only previews have lost anything
		return since, false
	}
	return time.Unix(0, max(tail[0].GetSince(), last.GetTime())), true
}
