package runtime

import (
	"context"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/capability"
)

var _ = offerFunctions([]hostFunction{
	{"sql_dialect", params(textArg, textArg), i32, sqlDialect, isCall},
	{"sql_run", params(numberArg, textArg, textArg, textArg, textArg, textArg, numberArg, longArg), i32, sqlRun, isCall},
	{"sql_error_code", nil, i32, sqlErrorCode, isCall},
	{"sql_in_transaction", numberArg, i32, sqlInTransaction, isRead},
	{"sql_close", numberArg, i32, sqlClose, isClose},
})

const (
	// sqlReadOnly is the flag that forbids a statement to write.
	sqlReadOnly = 1
	// maxNames limits the list of the names of a statement's arguments, in bytes.
	maxNames = 256 << 10
	// keptSQL is the size of the largest statement and result whose memory the next one uses again.
	keptSQL = 16 << 10
	// maxStates is how many connections keep their settings from one request to the next. A guest
	// needn't close those that it has abandoned.
	maxStates = 8 * capability.MaxConnections
)

// queries holds what the host remembers between a guest's statements. The session has the
// connections.
type queries struct {
	database, text string // the last ones used
	buffer         []byte // for the result

	code         string   // the database's code for the last statement, if that has failed
	transactions []uint32 // the connections that are in one

	functions capability.Functions // of a process
	cursors   capability.Cursors

	states []connectionState // the last one was used last; they outlast the session
}

type connectionState struct {
	capability.Connection
	capability.SQLState
}

// stateOf returns the state of a connection. It is valid until the next call.
func (q *queries) stateOf(c capability.Connection) *capability.SQLState {
	state := connectionState{Connection: c}
	switch at := slices.IndexFunc(q.states, func(s connectionState) bool { return s.Connection == c }); {
	case at >= 0:
		state = q.states[at]
		q.states = slices.Delete(q.states, at, at+1)
	case len(q.states) == maxStates:
		q.states = slices.Delete(q.states, 0, 1)
	}
	q.states = append(q.states, state)
	return &q.states[len(q.states)-1].SQLState
}

// note records whether a connection is in a transaction.
func (q *queries) note(connection uint32, inTransaction bool) {
	switch at := slices.Index(q.transactions, connection); {
	case inTransaction && at < 0:
		q.transactions = append(q.transactions, connection)
	case !inTransaction && at >= 0:
		q.transactions = slices.Delete(q.transactions, at, at+1)
	}
}

// takeDatabase takes the id of a capability and the name of a database, which is empty for the
// instance's own.
func (h *host) takeDatabase() (capabilityID, database string) {
	return h.takeCapability(), h.again("the database", &h.sql.database)
}

// takeStatement takes the text of a statement, its arguments and their names. The arguments stay in
// the guest's memory.
func (h *host) takeStatement() (st capability.Statement) {
	switch text := h.bytes("the statement", capability.MaxStatement); {
	case string(text) == h.sql.text:
		st.Text = h.sql.text
	case !utf8.Valid(text):
		h.refuse(invalidArgument("the statement is not UTF-8; pass binary data as an argument"))
	default:
		if st.Text = string(text); len(text) <= keptSQL {
			h.sql.text = st.Text
		}
	}
	most := capability.MaxArguments
	if h.driverFlags() != 0 {
		most = capability.MaxLargeArguments
	}
	st.Args = h.bytes("the list of arguments", most)
	names, ok := readList(h.bytes("the list of names", maxNames))
	if !ok || slices.ContainsFunc(names, func(name string) bool { return !utf8.ValidString(name) }) {
		h.refuse(invalidArgument("the names of the arguments are not a list of strings in UTF-8, each with its length before it"))
	}
	st.Names = names
	return st
}

// sessionFor is like [host.ready], for the databases of a provider.
func sessionFor(h *host, capabilityID string) (*capability.Session, error) {
	if p := h.spec.Process; p != nil && capabilityID == capability.MemoryProvider {
		return p.Memory, h.refused
	}
	return h.ready()
}

func sqlDialect(ctx context.Context, h *host) (int64, error) {
	id, database := h.takeDatabase()
	s, err := sessionFor(h, id)
	if err != nil {
		return 0, err
	}
	dialect, err := s.CheckDatabase(ctx, id, database)
	h.result = []byte(dialect)
	return 0, err
}

func sqlRun(ctx context.Context, h *host) (int64, error) {
	c := capability.Connection{Number: h.take()}
	c.CapabilityID, c.Database = h.takeDatabase()
	st := h.takeStatement()
	flags, limit := h.take(), h.takeTime()
	switch {
	case flags&^sqlReadOnly&^h.driverFlags() != 0:
		h.refuse(invalidArgument("unknown flags %#x: want 0 or %#x", flags, sqlReadOnly))
	case limit < 0:
		h.refuse(invalidArgument("timeout %s: want 0 for none, or more", limit))
	}
	st.ReadOnly, h.sql.code = flags&sqlReadOnly != 0, ""
	if flags&(sqlNextPart|sqlDropRows) != 0 {
		return h.continueResult(flags, st.Args)
	}
	s, err := sessionFor(h, c.CapabilityID)
	if st.Functions = h.sql.functions; err == nil && h.spec.Process != nil && capability.MayCommit(st.Text) {
		err = awaitClosedFiles(ctx, h)
	}
	if err != nil {
		return 0, err
	}
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	st.State = h.sql.stateOf(c)
	st.InParts, st.State.Patient = flags&sqlAsDriver != 0, flags&sqlAsDriver != 0
	r, err := s.Run(ctx, c, st)
	h.computed = r.Computed
	h.sql.note(c.Number, r.InTransaction)
	if err != nil {
		h.sql.code = capability.FromError(err).Code
		return 0, err
	}
	h.number = h.sql.cursors.Add(r.Rest)
	if h.result = appendResult(h.sql.buffer[:0], &r); cap(h.result) <= keptSQL {
		h.sql.buffer = h.result
	}
	return int64(len(h.result)), nil
}

// appendResult encodes the result of a statement for guests.
func appendResult(to capability.Values, r *capability.Result) capability.Values {
	for _, n := range [...]int64{r.Changes, r.LastInsertID, int64(len(r.Columns))} {
		to = binary.LittleEndian.AppendUint64(append(to, byte(capability.Integer)), uint64(n))
	}
	for _, c := range r.Columns {
		to = appendItem(append(to, byte(capability.Text)), c.Name)
		to = appendItem(append(to, byte(capability.Text)), c.Type)
	}
	return append(to, r.Rows...)
}

func sqlErrorCode(_ context.Context, h *host) (int64, error) {
	h.result = []byte(h.sql.code)
	return int64(len(h.result)), nil
}

func sqlInTransaction(_ context.Context, h *host) (int64, error) {
	return truth(slices.Contains(h.sql.transactions, h.take())), nil
}

func sqlClose(_ context.Context, h *host) (int64, error) {
	connection := h.take()
	if s := h.spec.Session; s != nil {
		s.Disconnect(connection)
	}
	if p := h.spec.Process; p != nil {
		p.Memory.Disconnect(connection)
	}
	h.sql.note(connection, false)
	h.sql.states = slices.DeleteFunc(h.sql.states, func(s connectionState) bool { return s.Number == connection })
	return 0, nil
}
