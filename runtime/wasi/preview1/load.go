package preview1

import "sync/atomic"

// adviceWillNeed announces a read.
const adviceWillNeed = 3

// loading is a part of a volume's file on its way to this node.
type loading struct {
	outcome atomic.Pointer[error] // nil until it has arrived or failed
	forRead bool                  // an fd_read will be repeated
}

func (l *loading) pending() bool { return l != nil && l.outcome.Load() == nil }

// PollFiles says that the guest waits with poll_oneoff if a nonblocking file isn't ready, as Go
// does. Other programs expect that files always are.
func (g *Guest) PollFiles() { g.loaded = g.Notifier() }

// load returns errAgain if the guest should poll a file before it reads a part.
func (g *Guest) load(d *descriptor, at, size int64, forRead bool) error {
	if g.loaded == nil || d.flags&flagNonblocking == 0 {
		return nil
	}
	l, wake := &loading{forRead: forRead}, g.loaded
	if !d.file.Load(at, size, func(err error) { l.outcome.Store(&err); wake() }) {
		return nil
	}
	if forRead || !d.loading.pending() { // new readers must not extend the wait of the one that polls
		d.loading = l
	}
	return errAgain
}

// loadForRead is like load, for fd_read. A read that has waited once goes on in any case, so that
// readers can't push out each other's content forever.
func (c *call) loadForRead(d *descriptor) error {
	if l := d.loading; l != nil && l.forRead && !l.pending() {
		d.loading = nil
		return *l.outcome.Load()
	}
	if c.loaded == nil {
		return nil
	}
	var size int64
	if err := c.buffers(func(b []byte) (bool, error) { size += int64(len(b)); return true, nil }); err != nil {
		return err
	}
	return c.load(d, d.at, size, true)
}
