package websocket

import (
	"cmp"
	"errors"
	"io"
	"math/rand/v2"
	"time"
)

// leaveEvery is the pause between two connections that [SendAway] closes, if there is time.
const leaveEvery = 10 * time.Millisecond

var (
	errStalled = errors.New("the client has taken no bytes for a minute")
	silent     = Closing{GoingAway, "the client has not answered pings for a minute"}
)

// tick runs when the timer fires: for each ping, and when the time for closing is over.
func (c *Conn) tick() {
	if since := c.silentSince.Load(); since != 0 && time.Since(c.began)-time.Duration(since) >= patience && c.Code() == Abnormal {
		c.fail(&silent, silent)
		return
	}
	c.mu.Lock()
	over := c.code != 0 && !time.Now().Before(c.closeBy) // a close frame may have overtaken a ping
	if c.code == 0 && c.ctx.Err() == nil {
		c.own = Frame(OpPing, c.token)
		c.timer.Reset(pingEvery)
	}
	c.mu.Unlock()
	if over {
		c.cut()
		return
	}
	c.flush()
}

// End sends a close frame, unless there has been one. The guest can read what the client sends
// until its answer. End doesn't wait.
func (c *Conn) End(why Closing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sendsNoMore || c.ctx.Err() != nil {
		return
	}
	c.own, c.sendsNoMore = Frame(OpClose, why.Payload()), true
	c.closingLocked(why.Code)
	go c.flush() // it ends with the connection at the latest
}

// Dismiss is like [Conn.End], but the guest reads nothing more of what the client sends.
func (c *Conn) Dismiss(why Closing) {
	c.dismissed.Store(true)
	c.End(why)
}

// fail ends the connection because of a violation, and tells the client why.
func (c *Conn) fail(violation error, why Closing) {
	c.mu.Lock()
	if c.code == 0 {
		c.violation = cmp.Or(c.violation, violation)
	}
	c.mu.Unlock()
	c.End(why)
}

// closingLocked notes a close frame. The first one starts the time for closing.
func (c *Conn) closingLocked(code Code) {
	if c.code == 0 {
		c.code, c.closeBy = cmp.Or(code, NoCode), time.Now().Add(closeWithin)
		c.timer.Reset(closeWithin)
	}
}

// Close says that the guest is done with the connection. It sends a close frame if the guest has
// not, and lets the client answer. It doesn't wait for that, and returns nil.
func (c *Conn) Close() error {
	c.mu.Lock()
	again, why := c.abandoned, Closing{InternalError, "the service has ended without closing the connection"}
	if c.abandoned = true; c.received {
		why = Closing{Code: Normal}
	}
	c.mu.Unlock()
	if again {
		return nil
	}
	c.End(why)
	go func() { // it ends with the connection
		c.flush()
		// Closing with unread bytes would reset the connection, and the client might lose our frames.
		_, _ = io.Copy(io.Discard, c) // its end is all that matters
		c.mu.Lock()
		answered := c.received
		c.mu.Unlock()
		if !answered { // its frames are invalid
			_, _ = io.Copy(io.Discard, c.raw)
		}
		c.cut()
	}()
	return nil
}

// cut ends the connection at once.
func (c *Conn) cut() {
	c.end()
	_ = c.raw.Close() // it may be closed already
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer.Stop()
}

// SendAway closes connections one after another, in random order, so that their clients don't all
// return at once. The last one gets its close frame within the given time. SendAway doesn't wait.
func SendAway(conns []*Conn, within time.Duration, why Closing) {
	pause := min(leaveEvery, within/time.Duration(max(1, len(conns))))
	for turn, n := range rand.Perm(len(conns)) {
		time.AfterFunc(time.Duration(turn)*pause, func() { conns[n].End(why) })
	}
}
