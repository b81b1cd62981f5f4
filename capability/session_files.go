package capability

import (
	"cmp"
	"context"
)

var errDetached = Errorf(Conflict, "the file of the database is being replaced; try again, or open the file again")

// detached replaces a connection while its file has no database.
type detached struct{}

func (detached) Run(context.Context, Statement) (Result, error) { return Result{}, errDetached }
func (detached) Close()                                         {}

// databaseOf returns the name of the database that a connection leads to, or "" if it is detached.
func (s *Session) databaseOf(c *connection) string {
	if name := c.moved.Load(); name != nil {
		return *name
	}
	return cmp.Or(c.Database, s.caller.Database())
}

// connect returns what runs the statements of a connection.
func (s *Session) connect(engine SQL, c *connection) SQLConn {
	if name := s.databaseOf(c); name != "" {
		return engine.Connect(name, name == s.caller.Database())
	}
	return detached{}
}

// Connect opens a connection before its first statement, so that [Session.Detach] finds it.
func (s *Session) Connect(id Connection) error {
	_, err := s.connection(id, &Statement{})
	return err
}

// toFileLocked returns the connections to the database of a file. Those that name no database
// belong to the SDK, and stay with the app's own.
func (s *Session) toFileLocked(database string) (all []*connection) {
	for _, c := range s.connections {
		if c.CapabilityID == TypeSQL && c.Database != "" && s.databaseOf(c) == database {
			all = append(all, c)
		}
	}
	return all
}

// Uses reports whether the guest has a connection to the database of a file, and whether one is in
// a statement or a transaction.
func (s *Session) Uses(database string) (open, busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.toFileLocked(database)
	for _, c := range all {
		if !c.lockIfIdle() {
			return true, true
		}
		c.mu.Unlock()
	}
	return len(all) > 0, false
}

// lockIfIdle doesn't wait, because a statement may itself wait for a function of the guest.
func (c *connection) lockIfIdle() bool {
	if !c.mu.TryLock() {
		return false
	}
	if c.transaction.open {
		c.mu.Unlock()
		return false
	}
	return true
}

// Detach makes the statements for the database of a file fail, until attach names the database
// that has the file's content from then on. It returns nil if a connection is busy.
func (s *Session) Detach(database string) (attach func(database string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, engine, err := s.database(TypeSQL, database)
	if err != nil {
		return nil
	}
	all := s.toFileLocked(database)
	for _, c := range all {
		if !c.lockIfIdle() {
			return nil
		}
		defer c.mu.Unlock()
	}
	lead := func(c *connection, to *string) {
		if c.moved.Store(to); c.conn != nil {
			c.conn.Close()
			c.conn = s.connect(engine, c)
		}
	}
	nowhere := new(string) // identifies the connections, also after a revocation has renewed them
	for _, c := range all {
		lead(c, nowhere)
	}
	return func(database string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, c := range s.connections {
			if c.moved.Load() == nowhere {
				c.mu.Lock()
				lead(c, &database)
				c.mu.Unlock()
			}
		}
	}
}
