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
func rejected(cause, err error, readOnly bool) *capability.Error {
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

// afterCommit describes the failure of a statement that may have committed a transaction first.
// With the status InvalidRequest, the session lets the guest go on. With Timeout, it doesn't.
func afterCommit(d capability.Dialect, e *capability.Error) *capability.Error {
	note := "the statements before COMMIT are committed"
	if d == capability.MySQL {
		note = "MySQL commits before DDL and similar statements, so the earlier statements of the transaction may be committed"
	}
	e = e.AfterCommit(note)
	// MySQL answers these conflicts with a rollback, of whatever a procedure hasn't committed.
	if e.Status != capability.InvalidRequest || e.Code == "1213" || e.Code == "1020" {
		e.Status = capability.Timeout
	}
	return e
}

const unknownOutcome = "it is unknown whether changes were committed"

// lost describes the failure of a statement whose link broke. cause is why the statement was
// canceled, or nil. The status is never InvalidRequest, so the session notices a lost transaction.
func (s *Server) lost(cause, err error, mayHaveCommitted, inTransaction bool) error {
	outcome := "nothing was committed"
	if mayHaveCommitted {
		outcome = unknownOutcome
	}
	if e, ok := errors.AsType[*capability.Error](err); ok {
		status := e.Status
		if mayHaveCommitted && inTransaction { // the session would take it for a rollback
			status = capability.Timeout
		}
		return capability.Errorf(status, "%w; the connection was closed, and %s", e, outcome)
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
	case cause != nil && capability.FromError(cause).Status == capability.Exhausted, code(err) == "1153": // too large
		status = capability.Exhausted
	}
	return capability.Errorf(status, "the connection to %s ended during the statement, and %s: %s", s.backend, outcome, oneLine(err))
}

// mayCommit reports whether a statement can commit changes. In doubt, it can: a function may write.
func mayCommit(d capability.Dialect, st capability.Statement, inTransaction bool) bool {
	if inTransaction {
		return d.MayCommit(st.Text)
	}
	word, _ := capability.Keyword(st.Text)
	single := !strings.Contains(strings.TrimRight(st.Text, "; \t\r\n"), ";")
	return !st.ReadOnly && (!single || word != "BEGIN" && word != "START")
}

// oneLine returns the text of an error. pgconn gives each address a line.
func oneLine(err error) string {
	if err == nil {
		return "the server has closed it"
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}
