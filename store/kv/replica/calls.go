package replica

// maxCalls is the number of remembered answers. At a high write rate they cover half a minute,
// several times as long as callers retry.
const maxCalls = 1 << 16

// call is a completed write.
type call struct {
	ID     CallID
	Print  uint32
	Answer answer
}

// calls holds the answers of the newest writes. It is part of the replicated state.
type calls struct {
	most int
	ring []call // in order of completion; when it is full, the oldest is at next
	next int
	at   map[CallID]int
}

func newCalls(most int) *calls { return &calls{most: most, at: map[CallID]int{}} }

// find returns the remembered call with that id.
func (c *calls) find(id CallID) (call, bool) {
	n, ok := c.at[id]
	if !ok {
		return call{}, false
	}
	return c.ring[n], true
}

// add remembers a call. The id must be new.
func (c *calls) add(done call) {
	if done.ID == (CallID{}) {
		return
	}
	if len(c.ring) < c.most {
		c.at[done.ID] = len(c.ring)
		c.ring = append(c.ring, done)
		return
	}
	delete(c.at, c.ring[c.next].ID)
	c.ring[c.next] = done
	c.at[done.ID] = c.next
	c.next = (c.next + 1) % c.most
}

// all returns the calls, oldest first.
func (c *calls) all() []call {
	all := make([]call, 0, len(c.ring))
	all = append(all, c.ring[c.next:]...)
	return append(all, c.ring[:c.next]...)
}
