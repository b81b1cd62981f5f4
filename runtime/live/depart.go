package live

import "time"

const (
	// unreadFor is how long a guest may read nothing of a request whose client has left. Until then,
	// the request counts against the limits of the ingress, so its memory is bounded.
	unreadFor = time.Minute
	// linger is how long the guest may be silent after that, before its connection is closed.
	linger = 5 * time.Second
)

// depart does what a direct connection does when its client closes it. The guest reads the rest of
// the request, and then the end of the stream. It can still answer, because nobody can tell whether
// the client has closed only its own side.
func (c *client) depart() {
	c.visitor.Outlast(func() bool {
		c.guest.mu.Lock()
		c.left = true
		c.wakeLocked()
		c.guest.mu.Unlock()
		c.awaitDelivery(unreadFor)
		c.awaitSilence()
		c.guest.mu.Lock()
		defer c.guest.mu.Unlock()
		return !c.withdrawn // or else another connection gets the request
	})
}

// deliverRest lets the guest read the request of a client that takes no more of the response.
func (c *Conn) deliverRest() {
	c.guest.mu.Lock()
	c.unheard = true
	c.setLocked(&c.out, nil)
	c.wakeLocked()
	c.guest.mu.Unlock()
	c.awaitDelivery(unreadFor)
}

// awaitDelivery waits until Close would discard nothing of the request, or until the guest has read
// nothing for a time.
func (c *Conn) awaitDelivery(patience time.Duration) {
	c.await(patience, c.deliveredLocked, func() int64 { return c.received })
}

func (c *Conn) deliveredLocked() bool { return c.shut || !c.sending && len(c.in) <= lastBytes }

// awaitSilence waits until the guest has neither read nor written for a while, and all that it has
// written is taken.
func (c *Conn) awaitSilence() {
	var waits int64 // for a slow client
	c.await(linger, func() bool { return false }, func() int64 {
		if len(c.out) > 0 {
			waits++
		}
		return c.received + c.written + waits
	})
}

// await waits until it is done, the connection is closed, or the progress has stayed the same for a
// time. It calls both functions with the lock.
func (c *Conn) await(patience time.Duration, done func() bool, progress func() int64) {
	const looks = 4
	c.guest.mu.Lock()
	defer c.guest.mu.Unlock()
	for seen, idle := progress(), 0; idle < looks && !c.closed && !done(); idle++ {
		due := false
		timer := time.AfterFunc(patience/looks, func() {
			c.guest.mu.Lock()
			defer c.guest.mu.Unlock()
			due = true
			c.changed.Broadcast()
		})
		for !due && !c.closed && !done() {
			c.changed.Wait()
		}
		timer.Stop()
		if now := progress(); now != seen {
			seen, idle = now, -1
		}
	}
}
