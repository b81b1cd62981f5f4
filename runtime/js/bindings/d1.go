package bindings

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// d1Attempts is how often a call is tried if its transaction is rolled back, as when the databases
// get another leader.
const d1Attempts = 3

// maxStatements limits the statements of one call.
const maxStatements = 100_000

// d1Connection is the run's connection, or that of a query that overlaps with others.
type d1Connection struct {
	capability.Connection

	session  *capability.Session
	state    capability.SQLState
	computed time.Duration
	begun    bool // the last call has got as far as an open transaction
	private  bool // it may have temporary tables

	buffers *ram.Account // of the run
	rows    int64        // bytes that the results of the current call have there
	size    int          // bytes of their rows
}

// query is a prepared statement of D1, which may contain several of SQLite.
type query struct {
	outcome

	index      int // in the call
	statements []string
	args       capability.Values // of the last one
	job        *pendingJob       // replaces the statements; may be nil
}

// outcome is what the statements of a query have done.
type outcome struct {
	result  capability.Result // of the last one
	changes int64
	changed bool
	took    time.Duration
}

// d1Run runs queries in one transaction. Its arguments are the database, the form of the rows, and
// a list in which each text is followed by a list of its values, and null by a job. Its result is
// an Answer of d1.ts.
func d1Run(c *native.Call) (any, error) {
	database, form := c.Text(0), c.Text(1)
	queries, err := queriesOf(c, c.List(2))
	if err != nil {
		return nil, err
	}
	p, err := providerOf(c, capability.TypeSQL)
	if err != nil {
		return nil, err
	}
	d := &d1Call{provider: p, run: c.Run, main: native.State[d1Connection](c.Run), database: database, form: form, queries: queries}
	d.onlyReads = d.main.onlyReads(c.Run, queries)
	return c.Overlap(native.Request{
		Store: native.Rows, Writes: !d.onlyReads, Size: native.SizeOfAll(c.Args), Do: d.do, Finish: d.finish,
	})
}

// queriesOf leaves out the queries that have only comments.
func queriesOf(c *native.Call, list []any) (all []query, err error) {
	count := 0
	for n := 0; n+1 < len(list); n += 2 {
		text, isText := list[n].(string)
		values, isList := list[n+1].([]any)
		if list[n] == (native.Null{}) {
			job, err := pendingJobOf(&native.Call{Run: c.Run, Args: values})
			if err != nil {
				return nil, err
			}
			all = append(all, query{index: n / 2, job: job})
			continue
		}
		if !isText || !isList {
			return nil, native.TypeError("a batch takes only statements from prepare")
		}
		if len(text) > capability.MaxStatement {
			return nil, native.RangeError("the query has %d bytes, but the limit is %d MiB: split it, or bind its values",
				len(text), capability.MaxStatement>>20)
		}
		if count += max(strings.Count(text, ";"), 1); count > maxStatements { // splitting can't yield
			return nil, native.RangeError("the call has more than %d statements or semicolons: split it", maxStatements)
		}
		q := query{index: n / 2, statements: statementsOf(c.Run, text)}
		for _, v := range values {
			if q.args = q.args.Append(sqlValue(v)); len(q.args) > capability.MaxArguments {
				break // the session refuses it
			}
		}
		if len(q.statements) > 0 {
			all = append(all, q)
		}
	}
	return all, nil
}

func statementsOf(r *native.Run, text string) (texts []string) {
	r.Yield()
	if word, rest := capability.Keyword(text); word == "" && rest == "" {
		return nil
	}
	if !strings.Contains(strings.TrimRight(text, "; \t\r\n"), ";") {
		return []string{text}
	}
	var splitter sqltext.Splitter
	for _, s := range append(splitter.Add(text), splitter.Rest()...) {
		texts = append(texts, s.Text)
	}
	return texts
}

func (d *d1Connection) open(ctx context.Context, p provider, database string, number uint32, guest int) error {
	id := capability.Connection{Number: number, CapabilityID: p.id, Database: database, Guest: guest}
	if d.Connection == id {
		return nil
	}
	switch dialect, err := p.session.CheckDatabase(ctx, p.id, database); {
	case err != nil:
		return err
	case dialect != capability.SQLite:
		return errors.New("D1 needs SQLite, but provider " + p.id + " has " + string(dialect) + ": grant the provider sql")
	}
	d.Close()
	*d = d1Connection{Connection: id, session: p.session, private: d.private}
	return nil
}

// Close rolls back an open transaction. The next statement connects again.
func (d *d1Connection) Close() {
	if d.session != nil {
		d.session.Disconnect(d.Number)
	}
}

var (
	errNoStatements = errors.New("No SQL statements detected.") //nolint:revive,staticcheck // D1's text
	// Tasks of a script share the connection, so none may leave a transaction open.
	errTransaction = errors.New("To execute a transaction, please use batch() instead of BEGIN") //nolint:staticcheck // the same
	errLargeResult = errors.New("the rows need more than the guest's memory: read them in parts, or raise --memory")
)

// wasRolledBack reports whether a call has lost its transaction, to another writer or with its
// leader. A commit with an unknown outcome has another status.
func (d *d1Connection) wasRolledBack(err error) bool {
	return is(err, capability.Conflict) || d.begun && is(err, capability.Unavailable)
}

// transact runs all queries or none. With an error, it returns the index of the failed one.
func (d *d1Connection) transact(ctx context.Context, queries []query, mayWrite bool, room int) (failed int, err error) {
	d.begun = false
	d.releaseRows()
	begin, failed, err := beginningOf(queries, mayWrite)
	d.state.Settings = capability.LenientSyntax // in D1, other settings end with their transaction
	d.state.ByPosition, d.state.Zone = true, "UTC"
	switch {
	case err != nil:
		return failed, err
	case len(queries) == 0:
		return 0, errNoStatements
	}
	steps := stepsOf(begin, queries)
	if failed, err = d.runSteps(ctx, steps, room); err != nil && len(steps) > 1 {
		d.Close()
	}
	return failed, err
}

// beginningOf returns the statement that begins the transaction of some queries.
func beginningOf(queries []query, mayWrite bool) (begin string, failed int, err error) {
	writes := false
	for _, q := range queries {
		writes = writes || q.job != nil
		for _, text := range q.statements {
			switch word, _ := capability.Keyword(text); word {
			case "BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE":
				return "", q.index, errTransaction
			case "SELECT", "VALUES", "EXPLAIN":
			default:
				writes = true
			}
		}
	}
	if writes && mayWrite {
		return "BEGIN IMMEDIATE", 0, nil
	}
	return "BEGIN", 0, nil
}

func (d *d1Connection) releaseRows() {
	d.buffers.Give(d.rows)
	d.rows, d.size = 0, 0
}
