package capability

import (
	"context"
	"sync"
)

// Connection identifies a guest's connection to a database. It is opened by its first statement,
// and lasts until [Session.Disconnect] or the end of the session. A reused guest can keep using the
// same value: it gets a new connection in each session.
type Connection struct {
	Number       uint32 // chosen by the guest or its runtime
	CapabilityID string
	Database     string // empty for the instance's own
}

// connection is an open [Connection].
type connection struct {
	Connection

	mayWrite bool // at its last statement; guarded by the session's mu

	mu   sync.Mutex // held during a statement; guards the fields below
	conn SQLConn    // nil after end
	// inTransaction is set from BEGIN until the guest ends the transaction. lost says why the
	// database has rolled it back before that.
	inTransaction bool
	lost          error

	stopping sync.Mutex // guards the fields below; a leaf
	stop     context.CancelFunc
	ended    error
}

// CheckDatabase returns the dialect of a database, or an error unless the instance may read it.
func (s *Session) CheckDatabase(ctx context.Context, capabilityID, database string) (Dialect, error) {
	_, engine, err := s.database(capabilityID, database)
	if err != nil {
		ctx, began := s.begin(ctx, TypeSQL, "statement")
		return "", s.observed(ctx, TypeSQL, "statement", capabilityID, began, err)
	}
	return engine.Dialect(), nil
}

// Run runs a statement, as described for [SQLConn]. It doesn't keep the statement's arguments. It
// may be called concurrently; statements of one connection wait for each other.
//
// If a transaction is lost, for example with the node that ran it, all statements fail until the
// guest ends it or begins another one. Otherwise, the rest of it would be committed piece by piece.
func (s *Session) Run(ctx context.Context, id Connection, st Statement) (r Result, err error) {
	ctx, began := s.begin(ctx, TypeSQL, "statement")
	var c *connection
	if err = st.validate(); err == nil {
		c, err = s.connection(id, &st)
	}
	if err == nil {
		r, err = c.run(ctx, st)
	} else {
		r.InTransaction = s.inTransaction(id.Number)
	}
	return r, s.observed(ctx, TypeSQL, "statement", id.CapabilityID, began, err)
}

// inTransaction reports whether the connection with a number is in a transaction.
func (s *Session) inTransaction(number uint32) bool {
	s.mu.Lock()
	c := s.connections[number]
	s.mu.Unlock()
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inTransaction
}

// Disconnect closes the connection with a number, if there is one, and rolls back its transaction.
func (s *Session) Disconnect(number uint32) {
	s.mu.Lock()
	c := s.connections[number]
	delete(s.connections, number)
	s.mu.Unlock()
	if c != nil {
		c.end(Errorf(Interrupted, "the connection was closed"))
	}
}

func (s *Session) database(capabilityID, name string) (*Right, SQL, error) {
	right, err := mayQuery(&s.caller, s.rights.Load(), capabilityID, name)
	if err != nil {
		return nil, nil, err
	}
	engine, err := Find[SQL](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	return right, engine, err
}

func mayQuery(c *Caller, rights *Rights, capabilityID, name string) (*Right, error) {
	right, err := rights.Of(capabilityID, TypeSQL)
	if err != nil {
		return nil, err
	}
	own := c.Database()
	if name == "" {
		name = own
	} else if err := ValidateDatabase(name); err != nil {
		return nil, err
	}
	return right, right.Database(own, name)
}

// connection returns the connection for a statement, and limits the statement to the grant.
func (s *Session) connection(id Connection, st *Statement) (*connection, error) {
	s.mu.Lock() // so that no change of the grants misses the connection
	defer s.mu.Unlock()
	right, engine, err := s.database(id.CapabilityID, id.Database)
	if err != nil {
		return nil, err
	}
	st.ReadOnly, st.Grant = st.ReadOnly || !right.has(SQLWrite), right.Grant
	c := s.connections[id.Number]
	switch {
	case c == nil && len(s.connections) >= MaxConnections:
		return nil, Errorf(Exhausted, "the guest has %d open connections to databases, which is the limit; close some", MaxConnections)
	case c != nil && c.Connection != id:
		return nil, Errorf(InvalidRequest, "connection %d belongs to another database; close it first", id.Number)
	case c != nil && c.why() == nil:
		c.mayWrite = right.has(SQLWrite)
		return c, nil
	}
	name, own := id.Database, s.caller.Database()
	if name == "" {
		name = own
	}
	fresh := &connection{Connection: id, mayWrite: right.has(SQLWrite), conn: engine.Connect(name, name == own)}
	if c != nil { // a revocation has ended it
		c.mu.Lock()
		fresh.inTransaction, fresh.lost = c.inTransaction, c.lost
		c.mu.Unlock()
	}
	if s.connections == nil {
		s.connections = map[uint32]*connection{}
	}
	s.connections[id.Number] = fresh
	return fresh, nil
}

// cutConnectionsLocked ends the connections that have lost a permission.
func (s *Session) cutConnectionsLocked(rights *Rights) {
	for _, c := range s.connections {
		right, err := mayQuery(&s.caller, rights, c.CapabilityID, c.Database)
		if err != nil || c.mayWrite && !right.has(SQLWrite) {
			c.end(Errorf(PermissionDenied, "a permission of capability %q was revoked", c.CapabilityID))
		}
	}
}

func (s *Session) closeConnections() {
	s.mu.Lock()
	all := s.connections
	s.connections = nil
	s.mu.Unlock()
	for _, c := range all {
		c.end(Errorf(Interrupted, "the guest has ended"))
	}
}

func (c *connection) run(ctx context.Context, st Statement) (Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost != nil {
		if r, done, err := c.afterLoss(st.Text); done {
			return r, err
		}
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.stopping.Lock()
	ended := c.ended
	c.stop = stop
	c.stopping.Unlock()
	if ended != nil {
		return Result{InTransaction: c.inTransaction}, ended
	}
	r, err := c.conn.Run(ctx, st)
	if err == nil {
		c.inTransaction = r.InTransaction
		return r, nil
	}
	e := FromError(err)
	if ended := c.why(); ended != nil && e.Status == Interrupted {
		e = FromError(ended)
	}
	// A statement may roll back by its own rules, as with ON CONFLICT ROLLBACK.
	if c.inTransaction && !r.InTransaction && e.Status != InvalidRequest && ending(st.Text) == "" {
		c.lost, r.InTransaction = e, true
	}
	c.inTransaction = r.InTransaction
	return r, e
}

// afterLoss answers a statement while the guest doesn't know that its transaction has ended. done
// is false if the statement should run.
func (c *connection) afterLoss(text string) (r Result, done bool, err error) {
	err = Errorf(Conflict, "the transaction was rolled back; run ROLLBACK and try it again: %w", c.lost)
	word, _ := Keyword(text)
	switch end := ending(text); {
	case end == "ROLLBACK":
		done, err = true, nil
	case end == "COMMIT":
		done, err = true, Errorf(Conflict, "the transaction was rolled back; try it again: %w", c.lost)
	case word == "BEGIN" || word == "START":
		err = nil
	default:
		return Result{InTransaction: true}, true, err
	}
	c.inTransaction, c.lost = false, nil
	return r, done, err
}

// EndsTransaction reports whether a statement commits or rolls back a whole transaction.
func EndsTransaction(text string) bool { return ending(text) != "" }

// ending returns COMMIT or ROLLBACK if a statement ends a whole transaction, otherwise "".
func ending(text string) string {
	word, rest := Keyword(text)
	switch word {
	case "COMMIT", "END":
		return "COMMIT"
	case "ROLLBACK":
		next, rest := Keyword(rest)
		if next == "TRANSACTION" || next == "WORK" {
			next, _ = Keyword(rest)
		}
		if next != "TO" {
			return word
		}
	}
	return ""
}

// why returns why the connection has ended, or nil.
func (c *connection) why() error {
	c.stopping.Lock()
	defer c.stopping.Unlock()
	return c.ended
}

// end interrupts the statement in progress, waits for it, and closes the connection.
func (c *connection) end(why error) {
	c.stopping.Lock()
	if c.ended == nil {
		c.ended = why
	}
	if c.stop != nil {
		c.stop()
	}
	c.stopping.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		return
	}
	c.conn.Close()
	c.conn = nil
	if c.inTransaction && c.lost == nil {
		c.lost = why
	}
}
