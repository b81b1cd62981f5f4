package replica

// NextCommit returns a channel that is closed when readers can see another transaction, or when the
// leadership has ended.
func (c *Conn) NextCommit() (_ <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db == nil {
		if c.db, err = c.group.open(c.key); err != nil {
			return nil, err
		}
	}
	d := c.db
	d.watching.Lock()
	defer d.watching.Unlock()
	if !d.valid() {
		return nil, d.gone()
	}
	if d.watched == nil {
		d.watched = make(chan struct{})
	}
	return d.watched, nil
}

// wakeWatchers closes the channel of [Conn.NextCommit].
func (d *database) wakeWatchers() {
	d.watching.Lock()
	defer d.watching.Unlock()
	if d.watched != nil {
		close(d.watched)
		d.watched = nil
	}
}
