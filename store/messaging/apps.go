package messaging

import "time"

// appIdle is how long an app keeps a connection that it doesn't use.
const appIdle = 10 * time.Minute

// appConn is the connection of one app.
type appConn struct {
	*Conn

	lastCall time.Time
}

// For returns the connection for the next call of an app. It is closed with c.
//
// A server sends a message once for each subscription, and disconnects a client that falls behind.
// So each app gets a connection of its own. Instances outside of apps use c, because they may have
// thousands of names. So do all users of an existing cluster, whose account may limit connections.
func (c *Conn) For(app string) *Conn {
	if app == "" || c.cfg.Dial == nil {
		return c
	}
	c.begin() // for health checks, which no app may disturb
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return c
	}
	own := c.apps[app].Conn
	if own == nil {
		cfg := c.cfg
		cfg.Name, cfg.Log = cfg.Name+" "+app, cfg.Log.With("name", app)
		own = newConn(cfg)
	}
	c.apps[app] = appConn{own, time.Now()}
	return own
}

// closeIdleApps closes the connections that expect no message, and have had no call since a time.
func (c *Conn) closeIdleApps(since time.Time) {
	var idle []*Conn
	c.mu.Lock()
	for app, own := range c.apps {
		if own.lastCall.Before(since) && !own.expectsMessages() {
			idle = append(idle, own.Conn)
			delete(c.apps, app)
		}
	}
	c.mu.Unlock()
	for _, own := range idle {
		own.Close()
	}
}

func (c *Conn) expectsMessages() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.subs) > 0 || c.asking.Load() > 0
}
