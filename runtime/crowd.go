package runtime

import "time"

// crowd is the guests of one app that compute or want to. Together they get no more than
// one guest for each core would, so an app with 500 clients doesn't take 500 shares. The lock of
// [turns] guards it, and the callers of this file's functions hold that.
type crowd struct {
	guests  int
	arrived int // of those, how many wait after their start or a call
}

// join counts a guest in its family, and in its crowd as one that hasn't just arrived.
func (t *turn) join() {
	if t.family != nil && !t.active {
		t.active = true
		*t.family++
	}
	switch s := t.turns; {
	case t.arrived:
		t.arrived = false
		t.crowd.arrived--
	case t.owner != "" && t.crowd == nil:
		if t.crowd = s.crowds[t.owner]; t.crowd == nil {
			t.crowd = &crowd{}
			s.crowds[t.owner] = t.crowd
		}
		t.crowd.guests++
	}
}

// part takes a guest out of both.
func (t *turn) part() {
	if t.crowd != nil {
		t.leaveCrowd()
	}
	if t.active {
		t.active = false
		*t.family--
	}
}

func (t *turn) leaveCrowd() {
	t.join()
	if t.crowd.guests--; t.crowd.guests == 0 {
		delete(t.turns.crowds, t.owner)
	}
	t.crowd = nil
}

// arrive puts a guest that must wait behind what those before it in its crowd may compute. They
// have computed nothing yet, and would all come before the next guest of another app.
func (t *turn) arrive() {
	if t.join(); t.crowd != nil {
		ahead := 2 * lead * time.Duration(t.crowd.arrived) / time.Duration(t.turns.slots)
		t.used, t.arrived = max(t.used, t.turns.floor+t.virtual(ahead-lead)), true
		t.crowd.arrived++
	}
}

// crowded returns what some virtual time costs a guest in its crowd. The guests of a [family]
// divide one share.
func (t *turn) crowded(d time.Duration) time.Duration {
	cost := d
	if t.active {
		cost *= time.Duration(*t.family)
	}
	if t.crowd == nil {
		return cost
	}
	return max(cost, d*time.Duration(t.crowd.guests)/time.Duration(t.turns.slots))
}

// leadOver returns how far a guest may be ahead of a waiting one, in virtual time.
func (t *turn) leadOver(other *turn) time.Duration {
	return min(t.crowded(t.virtual(lead)), other.crowded(t.virtual(lead)))
}
