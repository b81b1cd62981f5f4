package capability

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Connection identifies a guest's connection to a database. It is opened by its first statement,
// and lasts until [Session.Disconnect] or the end of the session. A reused guest can keep using the
// same value: it gets a new connection in each session, with its [Statement.State].
type Connection struct {
	Number       uint32 // chosen by the guest or its runtime
	CapabilityID string
	Database     string // empty for the instance's own
	// Guest tells apart a process and its children, which have one session. It is 0 for all others.
	Guest int
}

// connection is an open [Connection].
type connection struct {
	Connection

	dialect  Dialect
	zone     string
	mayWrite bool // at its last statement; guarded by the session's mu
	// moved is nil unless the content of its file has moved to another database.
	moved atomic.Pointer[string]

	mu          sync.Mutex // held during a statement; guards the fields below
	conn        SQLConn    // nil after end
	transaction transaction
	last        lastStatement

	stopping sync.Mutex // guards the fields below; a leaf
	stop     context.CancelFunc
	ended    error
}

// lastStatement is what a job that is sent in a transaction takes over from its last statement.
type lastStatement struct {
	readOnly bool
	state    SQLState
}

// CheckDatabase returns the dialect of a database, or an error unless the instance may read it.
func (s *Session) CheckDatabase(ctx context.Context, capabilityID, database string) (Dialect, error) {
	_, engine, err := s.database(capabilityID, database)
	if err != nil {
		ctx, began := s.beginLocal(ctx, TypeSQL, "statement")
		return "", s.observed(ctx, TypeSQL, "statement", capabilityID, began, err)
	}
	return engine.Dialect(), nil
}

// Run runs a statement, as described for [SQLConn]. It doesn't keep the statement's arguments. It
// may be called concurrently; statements of one connection wait for each other.
//
// If a transaction is lost, for example with the node that ran it, all statements fail until the
// guest ends it or begins another one. Otherwise, the rest of it would be committed piece by piece.
// If MySQL commits a transaction by itself, the statements go on, and it counts as open until then,
// too.
func (s *Session) Run(ctx context.Context, id Connection, st Statement) (r Result, err error) {
	pass := s.Gate.Pass
	if st.Gate = nil; s.CommitsEarly {
		st.Gate, pass = s.Gate, s.Gate.AwaitLease
	}
	if err := pass(ctx); err != nil {
		return Result{InTransaction: s.inTransaction(id.Number)}, err
	}
	ctx, began := s.beginLocal(ctx, TypeSQL, "statement")
	var c *connection
	if err = st.Validate(); err == nil {
		c, err = s.connection(id, &st)
	}
	if err == nil {
		s.statements.Add(1)
		r, err = c.run(ctx, st)
		s.statements.Add(-1)
	} else {
		r.InTransaction = s.inTransaction(id.Number)
	}
	text, earlier := s.observeEarlier(ctx, id.CapabilityID, &st, &r)
	if err == nil {
		err = s.admitRows(c.dialect, text, &r)
	}
	call := Step{Type: TypeSQL, Operation: "statement", Text: text, Took: max(time.Since(began)-earlier, 0), Computed: r.Computed}
	return r, s.ended(ctx, call, id.CapabilityID, err)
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
	return c.transaction.open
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
	if capabilityID == TypeSQL && c.hasFile(name) {
		own = name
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
	st.ReadOnly, st.Grant, st.Urgent = st.ReadOnly || !right.has(SQLWrite), right.Grant, s.caller.ReleaseStep
	c, most := s.connections[id.Number], MaxConnections
	if s.caller.Process {
		most = MaxProcessConnections
	}
	if st.Text == AskVolumeRoom.Text() { // the command line asks, too, and its API has only text
		st.Operation = AskVolumeRoom
	}
	switch {
	case st.Operation != OperationOf(st.Text): // a leader would take the text for the operation
		return nil, Errorf(InvalidRequest, "only nodes use this statement; load a file with wasmatrix sql --load")
	case c == nil && len(s.connections) >= most:
		return nil, Errorf(Exhausted, "the guest has %d open connections to databases, which is the limit; close some", most)
	case c != nil && c.Connection != id:
		return nil, Errorf(InvalidRequest, "connection %d belongs to another database; close it first", id.Number)
	case c != nil && c.why() == nil:
		c.mayWrite = right.has(SQLWrite)
		return c, nil
	}
	fresh := &connection{Connection: id, dialect: engine.Dialect(), mayWrite: right.has(SQLWrite)}
	if fresh.zone = s.caller.Zone; s.caller.Process { // its own local time is UTC by default
		fresh.zone = cmp.Or(fresh.zone, "UTC")
	}
	if c != nil { // a revocation has ended it
		c.mu.Lock()
		fresh.transaction = c.transaction
		c.mu.Unlock()
		fresh.moved.Store(c.moved.Load())
	}
	fresh.conn = s.connect(engine, fresh)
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
	if c.transaction.lost != nil {
		if done, err := c.transaction.afterLoss(c.dialect.trim(st.Text)); done {
			return Result{InTransaction: c.transaction.open}, err
		}
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.stopping.Lock()
	ended := c.ended
	c.stop = stop
	c.stopping.Unlock()
	if ended != nil {
		return Result{InTransaction: c.transaction.open}, ended
	}
	if st.State == nil {
		st.State = &c.last.state
	}
	st.State.Zone = cmp.Or(c.zone, st.State.Zone)
	r, err := c.conn.Run(ctx, st)
	if st.ReadOnly && strings.HasPrefix(st.Text, "EXPLAIN ") { // a driver's Prepare, in any kind of transaction
		st.ReadOnly = c.last.readOnly
	}
	c.last = lastStatement{st.ReadOnly, *st.State}
	e := FromError(err)
	if e != nil && e.Status == Interrupted && c.why() != nil {
		e = FromError(c.why())
	}
	e = c.transaction.ran(c.dialect, st.Text, r.InTransaction, e)
	r.InTransaction = c.transaction.open
	if e != nil {
		return r, e
	}
	return r, nil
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
	if c.transaction.open && c.transaction.lost == nil {
		c.transaction.lost = why
	}
}
