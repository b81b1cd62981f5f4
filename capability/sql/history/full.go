package history

import "time"

// Full reports whether the log has filled its room, and then returns the time to which it reaches.
func (l *Log) Full() (since time.Time, full bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.cfg.Room(l.bytes)
	// Whole segments give way, so a full log leaves some room.
	if l.bytes == 0 || l.bytes < room-min(room/2, max(room/20, 2*segmentBytes)) {
		return since, false
	}
	return time.Unix(0, l.tailLocked()[0].GetSince()), true
}
