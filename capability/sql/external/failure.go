package external

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/wasmatrix/wasmatrix/capability"
)

// code returns PostgreSQL's SQLSTATE or MySQL's number for an error of a server, and "" for others.
func code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return strconv.Itoa(int(e.Number))
	}
	return ""
}

// rejected describes the failure of a statement whose link still works. cause is why the statement
// was canceled, or nil.
func rejected(cause, err error, readOnly bool) error {
	if e, ok := errors.AsType[*capability.Error](err); ok {
		return e
	}
	e := &capability.Error{Status: capability.InvalidRequest, Message: err.Error(), Code: code(err)}
	if said, ok := errors.AsType[*pgconn.PgError](err); ok {
		e.Message = strings.Join(slices.DeleteFunc([]string{e.Message, said.Detail, said.Hint},
			func(part string) bool { return part == "" }), "; ")
	}
	switch e.Code {
	case "57014", "1317": // canceled
		if cause != nil {
			why := capability.FromError(cause)
			return capability.Errorf(why.Status, "the server has canceled the statement: %w", why)
		}
	case "40001", "40P01", "55P03", "1020", "1205", "1213", "3572": // serialization, deadlock, lock not available
		e.Status = capability.Conflict
	case "25006", "1792": // a write in a read-only transaction
		if readOnly {
			e.Status, e.Message = capability.PermissionDenied, e.Message+"; "+needsWrite
		}
	case "53100", "53200", "53400", "1021", "1114": // disk, memory or table full
		e.Status = capability.Exhausted
	case "40003", "08007", "1180": // the server itself doesn't know
		e.Status, e.Message = capability.Timeout, unknownOutcome+": "+e.Message
	}
	return e
}

const unknownOutcome = "it is unknown whether changes were committed"

// lost describes the failure of a statement whose link broke. cause is why the statement was
// canceled, or nil. The status is never InvalidRequest, so the session notices a lost transaction.
func (s *Server) lost(cause, err error, mayHaveCommitted bool) error {
	outcome := "nothing was committed"
	if mayHaveCommitted {
		outcome = unknownOutcome
	}
	if e, ok := errors.AsType[*capability.Error](err); ok {
		if e == errLocalFile { // no data was sent
			outcome = "nothing was committed"
		}
		return capability.Errorf(e.Status, "%w; the connection was closed, and %s", e, outcome)
	}
	status := capability.Unavailable
	if cause != nil {
		err = cause
	}
	switch {
	case mayHaveCommitted:
		status = capability.Timeout
	case errors.Is(cause, context.Canceled):
		status = capability.Interrupted
	case errors.Is(cause, capability.ErrTooManyRows), code(err) == "1153": // or the statement is too large
		status = capability.Exhausted
	}
	return capability.Errorf(status, "the connection to %s ended during the statement, and %s: %s", s.backend, outcome, oneLine(err))
}

// mayCommit reports whether a statement can commit changes. In doubt, it can: a function may write,
// and MySQL commits before many kinds of statements.
func mayCommit(st capability.Statement, inTransaction bool) bool {
	word, _ := capability.Keyword(st.Text)
	single := !strings.Contains(strings.TrimRight(st.Text, "; \t\r\n"), ";")
	switch {
	case !inTransaction:
		return !st.ReadOnly && (!single || word != "BEGIN" && word != "START")
	case single:
		return !slices.Contains(stayInTransaction, word)
	}
	return true
}

var stayInTransaction = []string{"SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE", "WITH", "SAVEPOINT", "ROLLBACK"}

// oneLine returns the text of an error. pgconn gives each address a line.
func oneLine(err error) string {
	if err == nil {
		return "the server has closed it"
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}
