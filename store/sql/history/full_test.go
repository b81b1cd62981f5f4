package history

import (
	"testing"
	"time"
)

func TestOnlyALogWithoutRoomIsFull(t *testing.T) {
	r := newReplica(t)
	r.commit(30)
	if _, full := r.Full(); full {
		t.Error("a young log is full")
	}
	used, _ := r.Usage()
	r.room = used / 2
	r.Tidy(time.Now())
	r.open(r.cfg.Dir, r.applied())
	if since, full := r.Full(); !full || since.Before(at(12)) || since.After(at(21)) {
		t.Errorf("after a restart, it is full: %t, and has lost %s", full, since.Sub(epoch))
	}
}
