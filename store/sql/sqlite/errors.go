package sqlite

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// ErrOutdated means that a transaction can't write, because it has read an earlier state.
var ErrOutdated = capability.Errorf(capability.Conflict,
	"database is locked: it has changed since this transaction began to read; try it again, or use BEGIN IMMEDIATE")

// convert returns the error for the guest.
func (c *Conn) convert(ctx context.Context, err error) error {
	var extended sqlite3.ExtendedErrorCode
	if !errors.As(err, &extended) {
		return capability.FromError(err)
	}
	e := capability.Errorf(capability.InvalidRequest, "%s", message(err))
	if errors.Is(c.failure, ErrOutdated) && c.state.WAL {
		extended = sqlite3.BUSY_SNAPSHOT
	}
	switch code := extended.Code(); {
	case c.failure != nil:
		e = capability.Errorf(capability.FromError(c.failure).Status, "%w", c.failure)
	case code == sqlite3.INTERRUPT && ctx.Err() != nil:
		e = capability.FromError(ctx.Err())
	case code == sqlite3.TOOBIG:
		e = capability.Errorf(capability.Exhausted, "a value, row or statement is too large; the limit for a row is %d MiB",
			capability.MaxRows>>20)
	case code == sqlite3.CORRUPT && strings.HasPrefix(e.Message, "malformed database schema"):
		e.Status = capability.Internal
		e.Message += "; if a program has edited the schema, undo that with wasmatrix sql --restore"
	case code == sqlite3.CORRUPT || code == sqlite3.NOTADB || code == sqlite3.IOERR:
		e.Status = capability.Internal
	case e.Message == "table sqlite_master may not be modified":
		e.Message += "; if this is a .dump with virtual tables, load the database's file instead, with wasmatrix sql --load"
	}
	e.Code = strconv.Itoa(int(extended))
	return e
}

// message returns SQLite's own message, which programs match, without the library's additions.
func message(err error) string {
	var code sqlite3.ExtendedErrorCode
	errors.As(err, &code)
	text := strings.TrimPrefix(err.Error(), code.Error()+": ")
	return strings.TrimPrefix(text, "sqlite3: ")
}

func (c *Conn) panicError(ctx context.Context, p any) error {
	refused, isRefused := p.(refusedGrowth)
	switch text := fmt.Sprint(p); {
	case ctx.Err() != nil:
		return capability.FromError(ctx.Err())
	case isRefused:
		return refused.why
	case strings.Contains(text, "out of memory"):
		return errMemory
	case c.memory.overflowed(p):
		return capability.Errorf(capability.Exhausted,
			"the statement is nested too deeply; use fewer levels of views, triggers or patterns")
	default:
		return capability.Errorf(capability.Internal, "SQLite failed: %s", text)
	}
}
