package sqlite

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that connection.ts and rest.ts declare.
var Functions = native.Functions{
	"sqliteOpen": open, "sqliteRun": run, "sqliteAnswer": answer, "sqliteClose": closeConnection,
	"sqliteNext": next, "sqliteDrop": drop, "sqliteVacuumInto": vacuumInto,
}

// connection is the connection to a database.
type connection struct {
	capability.Connection

	session *capability.Session
	state   capability.SQLState
	running *statement // nil unless it waits for a function of the script
}

// statement is a statement that may call functions of the script.
type statement struct {
	questions, answers chan capability.Values
	done               chan struct{} // closed when result and err are set
	result             capability.Result
	err                error
}

// connections are those of a run.
type connections struct {
	native.Handles[*connection]

	last uint32
}

// Close rolls back all open transactions.
func (all *connections) Close() {
	for _, c := range all.All {
		c.close()
	}
}

func (c *connection) close() {
	if c.session.Disconnect(c.Number); c.running != nil {
		<-c.running.done
		c.running.result.DropRows()
	}
}

// open takes an absolute path, or "" for a database in memory, whether to create the file, the name
// of the driver, and the name under which connections share a database in memory, or "".
func open(c *native.Call) (_ any, err error) {
	path, create, all := c.Text(0), c.Bool(1), native.State[connections](c.Run)
	if len(all.All) >= capability.MaxProcessConnections {
		return nil, native.RangeError("%d databases are open, which is the limit: close some", len(all.All))
	}
	if all.last = max(all.last, 1) + 1; c.Process != nil { // D1 has the first
		all.last = c.Process.Shared.Connections.Add(1) + 1
	}
	conn := &connection{Connection: capability.Connection{Number: all.last, CapabilityID: capability.TypeSQL}}
	conn.Guest, conn.state.Settings = c.GuestOfSession(), sqlitedriver.Settings(c.Text(2))
	switch {
	case c.Loading:
		return nil, errors.New("a script can't run statements while it loads: use a handler or a migration, or set process: true")
	case path == "" && c.Process == nil:
		return nil, errors.New("only a process has databases in memory: name a file, or set process: true")
	case path == "":
		conn.session, conn.CapabilityID, conn.Database = c.Process.Memory, capability.MemoryProvider, fmt.Sprint("memory-", all.last)
		if shared := c.Text(3); shared != "" {
			conn.Database = fmt.Sprintf("%x", sha256.Sum224(fmt.Append(nil, c.Process.Seat, " ", shared)))
		}
		return all.Add(conn), nil
	}
	if conn.session, err = c.Granted(); err == nil {
		_, err = conn.session.CheckDatabase(c.Ctx, capability.TypeSQL, "")
	}
	if err != nil {
		return nil, native.Coded("SQLITE_CANTOPEN", "%v: a file of SQLite needs capability: {sql: [sql:read, sql:write]}", err)
	}
	if c.Process != nil {
		disk := c.Files()
		c.Block(func() { conn.Database, err = disk.OpenDatabase(path, create) })
		if err == nil {
			err = conn.session.Connect(conn.Connection)
		}
	}
	if errors.As(err, new(files.Error)) {
		return nil, native.Coded("SQLITE_CANTOPEN", "unable to open database file %s: %v", path, err)
	} else if err != nil {
		return nil, err
	}
	return all.Add(conn), nil
}

// run takes a connection, a text, values, whether it may only read, and the declared
// functions. It returns an Outcome of connection.ts.
func run(c *native.Call) (any, error) {
	conn, err := native.State[connections](c.Run).Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	if conn.running != nil {
		return nil, native.TypeError("This database connection is busy executing a query")
	}
	st := capability.Statement{Text: c.Text(1), Args: ValuesOf(c.List(2)), ReadOnly: c.Bool(3), State: &conn.state}
	st.InParts, conn.state.Patient = true, c.Process != nil
	s := &statement{}
	do := func() {
		if capability.MayCommit(st.Text) {
			s.err = c.AwaitFiles(c.Ctx)
		}
		if s.err == nil {
			s.result, s.err = conn.session.Run(c.Ctx, conn.Connection, st)
		}
	}
	if st.Functions.Declared = c.Text(4); st.Functions.Declared == "" {
		defer s.result.DropRows() // the run may end before it has the outcome
		c.Block(do)
		return s.outcome(c.Run, &conn.state)
	}
	s.questions, s.answers, s.done = make(chan capability.Values), make(chan capability.Values, 1), make(chan struct{})
	conn.running, st.Functions.Call = s, s.ask
	go func() {
		defer close(s.done)
		do()
	}()
	return conn.await(c.Run)
}

// ask calls a function of the script.
func (s *statement) ask(ctx context.Context, question capability.Values) (capability.Values, error) {
	for questions := s.questions; ; questions = nil {
		select {
		case questions <- question:
		case values := <-s.answers:
			return values, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// await returns the next question of the running statement, or its outcome.
func (c *connection) await(r *native.Run) (any, error) {
	s := c.running
	var question capability.Values
	r.Block(func() {
		select {
		case question = <-s.questions:
		case <-s.done:
			c.running = nil
		}
	})
	if c.running == nil {
		return s.outcome(r, &c.state)
	}
	return native.AsJSON(map[string]any{"question": encode(r, question)})
}

// answer takes a connection, and a list with the result of a function and perhaps its error.
func answer(c *native.Call) (any, error) {
	conn, err := native.State[connections](c.Run).Get(c.Int(0))
	if err != nil || conn.running == nil || len(conn.running.answers) > 0 {
		return nil, native.TypeError("no statement waits for a function")
	}
	conn.running.answers <- ValuesOf(c.List(1))
	return conn.await(c.Run)
}

// next takes the number of a result. It returns the next cells, and the number again or else 0.
func next(c *native.Call) (any, error) {
	rows, rest, err := NextPart(c)
	if err != nil {
		return nil, err
	}
	return native.AsJSON([]any{encode(c.Run, rows), rest})
}

// NextPart continues the result whose number is the first argument; see [capability.Cursors.Next].
func NextPart(c *native.Call) (rows capability.Values, rest int64, err error) {
	number, cursors := int64(c.Int(0)), native.State[capability.Cursors](c.Run)
	c.Block(func() { rows, rest, err = cursors.Next(number) })
	return rows, rest, err
}

func drop(c *native.Call) (any, error) {
	number, cursors := int64(c.Int(0)), native.State[capability.Cursors](c.Run)
	c.Block(func() { cursors.Drop(number) })
	return nil, nil
}

// closeConnection ignores unknown numbers, as a script may close a connection of an earlier run.
func closeConnection(c *native.Call) (any, error) {
	all := native.State[connections](c.Run).All
	if conn := all[c.Int(0)]; conn != nil {
		c.Block(conn.close) // first, because it may end the guest before it closes
		delete(all, c.Int(0))
	}
	return nil, nil
}
