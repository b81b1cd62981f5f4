package capability

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits of SQL.
const (
	MaxStatement   = 4 << 20  // bytes of the text of a statement
	MaxArguments   = 16 << 20 // bytes of its encoded arguments
	MaxRows        = 32 << 20 // bytes of the encoded rows of a result
	MaxConnections = 32       // open connections of one guest
	// MaxProcessConnections is the same for a process. Go opens one for each waiting goroutine.
	MaxProcessConnections = 1024
)

// UnknownOutcome begins the message of a statement that may have been committed.
const UnknownOutcome = "it is unknown whether the transaction was committed: "

// LenientSyntax is the statement after which a connection to a replicated database accepts what
// Cloudflare's D1 does: text in double quotes, and DELETE or UPDATE with a LIMIT.
const LenientSyntax = "PRAGMA lenient_syntax=1;"

// NoForeignKeys is the statement after which a connection to a replicated database ignores foreign
// keys, as SQLite's shell and most migration tools do.
const NoForeignKeys = "PRAGMA foreign_keys(0);"

// CheckForeignKeys makes a migration fail if it leaves a row without its parent. It has that effect
// only as a statement without a line.
const CheckForeignKeys = "PRAGMA foreign_key_check;"

// Dialect is the kind of database behind a provider.
type Dialect string

// The dialects.
const (
	SQLite   Dialect = "sqlite"
	Postgres Dialect = "postgres"
	MySQL    Dialect = "mysql"
)

// SQL provides databases.
type SQL interface {
	// Dialect returns the kind of the databases.
	Dialect() Dialect
	// Connect returns a connection to a database. It doesn't wait: if the database can't be reached,
	// the first statement fails. own reports whether it is the instance's own database.
	Connect(database string, own bool) SQLConn
}

// SQLConn is a connection to a database. It runs one statement at a time.
type SQLConn interface {
	// Run runs a statement until ctx ends. Outside of a transaction, its changes are committed when
	// it returns. Errors are [*Error]:
	//
	//   - InvalidRequest if the database rejects the statement, with the database's Code
	//   - Conflict if another transaction is in the way, so that this one can be tried again
	//   - PermissionDenied if a read-only statement would write
	//   - Exhausted at a limit
	//   - Timeout if it is unknown whether changes were committed
	//   - Unavailable if nothing was committed and the database can't be reached
	//
	// The result's InTransaction is valid with an error, too. The connection stays usable after every
	// error.
	Run(ctx context.Context, s Statement) (Result, error)
	// Close rolls back an open transaction and releases the connection. No Run is in progress.
	Close()
}

// Statement is SQL with the values for its parameters. The text may contain several statements, if
// the database allows that. The result then has the rows of the last one.
type Statement struct {
	Text string
	Args Values
	// Names has the name of each argument, without its prefix, or "" for one that is taken in order.
	// It is nil if no argument has a name.
	Names []string
	// ReadOnly forbids changes. The session sets it.
	ReadOnly bool
	// MayLag lets a follower answer a query from its copy without a lease. Guests can't set it.
	MayLag bool
	// InParts lifts [MaxRows] for SQLite. The caller must then read or clear [Result.Rest].
	InParts bool
	// Spool takes the later parts. The provider sets it, and calls [Result.Settle].
	Spool Spool
	// Urgent lets the statement roll back even the idle transaction of a process, which would
	// otherwise hold up a deploy. The session sets it.
	Urgent bool
	// Operation takes the place of the text. Guests can't set it.
	Operation Operation
	// OfNode lets the node write to the catalog of a process that only reads. Guests can't set it.
	OfNode bool
	// Gate is nil unless the process commits early. The session sets it, and then leaves the wait for
	// these commits to the provider. A statement needn't wait on the copy that has them.
	Gate *Gate
	// Grant is the one that allows the statement. The session sets it.
	Grant *Grant
	// State belongs to the connection, and the statement updates it. The caller keeps it for as long
	// as its guest knows the connection. If it is nil, the state ends with the [SQLConn].
	State *SQLState
	// Functions run in the guest. Only SQLite calls them.
	Functions Functions
	// Then has the next statements of the transaction that this one begins or continues. To save round
	// trips, the database may run any number of them in the same call, until one fails. The result
	// and the error are those of the last one that ran, and the caller goes on from there.
	Then []*pb.NextStatement
}

// Functions are the scalar functions of a guest.
type Functions struct {
	// Declared has a line for each: its quoted name, its number of arguments or -1, and whether it
	// is deterministic, as in `"regexp" 2 true`.
	Declared string
	// Call gets such a line and the arguments. It returns the result, and after that a message if the
	// function has failed.
	Call func(context.Context, Values) (Values, error)
}

// SQLState is what a connection to a replicated database remembers of its statements. The guest's
// node keeps it, so that it outlasts requests and leaders.
type SQLState struct {
	// What SQL's functions of these names return.
	LastInsertID, Changes, TotalChanges int64
	Commits                             uint32 // that have changed the database
	// Zone is the time zone of 'localtime', or empty for that of the voter. The session sets it.
	Zone string
	// ByPosition makes $2 a mere name, as in SQLite, and not the second argument.
	ByPosition bool
	// Settings are statements that set the pragmas which differ from their defaults.
	Settings string
	WAL      bool // the guest has asked for this journal mode
	// Patient is set for the SQLite drivers of a process. A transaction may then pause for as long as
	// the process runs, and PRAGMA busy_timeout sets BusyTimeout, which is nil until then.
	Patient     bool
	BusyTimeout *time.Duration
}

// Message returns the state as a message.
func (s *SQLState) Message() *pb.SQLState {
	return &pb.SQLState{
		Zone: s.Zone, ByPosition: s.ByPosition,
		LastInsertId: s.LastInsertID, Changes: s.Changes, TotalChanges: s.TotalChanges, Commits: s.Commits,
		Settings: s.Settings, Wal: s.WAL, Patient: s.Patient, BusyTimeoutNanoseconds: (*int64)(s.BusyTimeout),
	}
}

// SQLStateOf returns the state in a message, or nil for none.
func SQLStateOf(m *pb.SQLState) *SQLState {
	if m == nil {
		return nil
	}
	return &SQLState{
		Zone: m.GetZone(), ByPosition: m.GetByPosition(),
		LastInsertID: m.GetLastInsertId(), Changes: m.GetChanges(), TotalChanges: m.GetTotalChanges(), Commits: m.GetCommits(),
		Settings: m.GetSettings(), WAL: m.GetWal(), Patient: m.GetPatient(), BusyTimeout: (*time.Duration)(m.BusyTimeoutNanoseconds),
	}
}

// Result is the outcome of a statement.
type Result struct {
	Columns []Column
	Rows    Values // row after row, with one value per column
	// Rest has the rows that follow those in Rows, or is nil. See [Statement.InParts].
	Rest Spool
	// Changes is the number of inserted, updated or deleted rows.
	Changes int64
	// LastInsertID is the id of the row that the connection has inserted last in SQLite, and that
	// the statement has inserted in MySQL.
	LastInsertID  int64
	InTransaction bool
	// Computed is the CPU time that a voter has spent on the statement, also if it has failed.
	Computed time.Duration
	// Earlier has the statements of the call before the last one, also if that has failed.
	Earlier []*pb.EarlierStatement
}

// Outcome returns the result as a message, without InTransaction, Computed and Earlier.
func (r *Result) Outcome() *pb.SQLOutcome {
	o := &pb.SQLOutcome{Rows: r.Rows, Changes: r.Changes, LastInsertId: r.LastInsertID}
	for _, c := range r.Columns {
		o.ColumnNames, o.ColumnTypes = append(o.ColumnNames, []byte(c.Name)), append(o.ColumnTypes, []byte(c.Type))
	}
	return o
}

// ResultOf returns the result in a message.
func ResultOf(o *pb.SQLOutcome) Result {
	r := Result{Rows: o.GetRows(), Changes: o.GetChanges(), LastInsertID: o.GetLastInsertId()}
	for n := range min(len(o.GetColumnNames()), len(o.GetColumnTypes())) {
		r.Columns = append(r.Columns, Column{Name: string(o.GetColumnNames()[n]), Type: string(o.GetColumnTypes()[n])})
	}
	return r
}

// Column describes a column of a result.
type Column struct {
	Name string
	Type string // as the database names it, such as DATETIME or int4; empty if unknown
}

// ValidateDatabase checks the name of a database.
func ValidateDatabase(name string) error {
	valid := name != "" && len(name) <= 64
	for at, c := range name { // each statement is checked, and a regular expression takes a microsecond
		valid = valid && (c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			at > 0 && (c == '.' || c == '_' || c == '-'))
	}
	if !valid {
		return Errorf(InvalidRequest, "invalid database %q; want 1 to 64 letters, digits, dots, dashes or underscores", clip(name))
	}
	return nil
}

// Database returns the name of the instance's own database. The components of an app share one.
func (c *Caller) Database() string { return cmp.Or(c.App, c.Name) }

// CheckStatement checks the statement of a guest on another node, as its session has, and limits it
// to the grant, from which rights were compiled. database is empty for the instance's own.
func CheckStatement(c Call, rights *Rights, database string, s *Statement) error {
	right, err := mayQuery(c.Caller, rights, c.Grant.GetCapabilityId(), database)
	if err != nil {
		return err
	}
	s.ReadOnly = s.ReadOnly || !right.has(SQLWrite)
	return s.Validate()
}

// Validate returns an error if a statement is malformed or exceeds a limit.
func (s *Statement) Validate() error {
	size := len(s.Text) + len(s.Functions.Declared)
	for _, name := range s.Names {
		size += len(name) + 1
	}
	mostArguments := MaxArguments
	if s.InParts {
		mostArguments = MaxLargeArguments
	}
	switch {
	case size > MaxStatement:
		return Errorf(Exhausted, "the statement has %d bytes; the limit is %d: pass large values as arguments", size, MaxStatement)
	case len(s.Then) > MaxSequence:
		return Errorf(Exhausted, "%d statements follow in the same call; the limit is %d", len(s.Then), MaxSequence)
	case len(s.Args) > mostArguments:
		return Errorf(Exhausted, "the arguments have %d bytes; the limit is %d", len(s.Args), mostArguments)
	case strings.IndexByte(s.Text, 0) >= 0:
		return Errorf(InvalidRequest, "the statement contains a zero byte; pass binary data as an argument")
	}
	n, err := s.Args.Count()
	if err == nil && s.Names != nil && len(s.Names) != n {
		err = fmt.Errorf("%d values have %d names", n, len(s.Names))
	}
	if err != nil {
		return Errorf(InvalidRequest, "the arguments of the statement: %w", err)
	}
	return nil
}

// ErrTooManyRows is the error for a result whose rows exceed [MaxRows].
var ErrTooManyRows = Errorf(Exhausted, "the result is larger than %d MiB; read it in parts, with LIMIT", MaxRows>>20)

// Keyword returns the first word of SQL text in upper case, and what follows it. It skips spaces,
// comments and semicolons.
func Keyword(text string) (word, rest string) {
	for {
		text = strings.TrimLeft(text, " \t\r\n\f;\uFEFF")
		switch {
		case strings.HasPrefix(text, "--"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text[2:], "*/")
		default:
			rest = strings.TrimLeftFunc(text, func(r rune) bool { return 'a' <= r|0x20 && r|0x20 <= 'z' })
			return strings.ToUpper(text[:len(text)-len(rest)]), rest
		}
	}
}

// MayCommit reports whether a text may store changes. In doubt, it may.
func MayCommit(text string) bool {
	word, rest := Keyword(text)
	return word != "SELECT" && word != "ROLLBACK" && word != "PRAGMA" || strings.Contains(strings.TrimRight(rest, "; \t\r\n"), ";")
}
