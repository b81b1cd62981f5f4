package sqlite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Declared returns the guest's functions that the connection has. They may hide SQLite's own for
// good, so the connection can't serve a guest with other ones.
func (c *Conn) Declared() string { return c.functions.Declared }

// SetFunctions lets the following statements call the functions of their guest.
func (c *Conn) SetFunctions(ctx context.Context, f capability.Functions) error {
	before := c.functions.Declared
	if c.functions = f; f.Declared == before {
		return nil
	}
	c.hasState = c.hasState || before != "" // it has both sets now
	return c.guard(ctx, func() error {
		for line := range strings.Lines(f.Declared) {
			var name string
			var arguments int
			var pure bool
			flags := sqlite3.FunctionFlag(0)
			_, err := fmt.Sscanf(line, "%q %d %t", &name, &arguments, &pure)
			if pure {
				flags = sqlite3.DETERMINISTIC
			}
			if strings.HasSuffix(strings.TrimSpace(line), " direct") {
				flags |= sqlite3.DIRECTONLY
			}
			if err != nil || c.db.CreateFunction(name, arguments, flags, c.callGuest(strings.TrimSpace(line))) != nil {
				c.broken = true
				return c.fail(capability.Errorf(capability.InvalidRequest, "SQLite doesn't accept the function %.80s", line),
					sqlite3.ERROR)
			}
		}
		return nil
	})
}

func (c *Conn) callGuest(declaration string) sqlite3.ScalarFunction {
	return func(call sqlite3.Context, args ...sqlite3.Value) {
		question := capability.Values(nil).Append(capability.Value{Kind: capability.Text, Bytes: []byte(declaration)})
		for _, arg := range args {
			if question = question.Append(valueOf(arg)); len(question) > capability.MaxArguments {
				call.ResultError(sqlite3.TOOBIG)
				return
			}
		}
		answer, err := c.ask(question)
		if err != nil {
			call.ResultError(c.fail(err, sqlite3.INTERRUPT))
			return
		}
		result, rest, _ := answer.Next()
		switch failure, _, failed := rest.Next(); {
		case failed:
			call.ResultError(errors.New(string(failure.Bytes)))
		case result.Kind == capability.Integer, result.Kind == capability.Boolean:
			call.ResultInt64(result.Int)
		case result.Kind == capability.Real:
			call.ResultFloat(result.Float)
		case result.Kind == capability.Blob:
			call.ResultBlob(result.Bytes)
		case result.Kind != capability.Null:
			call.ResultRawText(result.Bytes)
		}
	}
}

// ask calls the guest, and lets other statements compute meanwhile.
func (c *Conn) ask(question capability.Values) (capability.Values, error) {
	statement := c.cpu.ctx
	ctx, cancel := context.WithTimeout(statement, c.source.Patience())
	defer cancel()
	c.cpu.pause()
	answer, err := c.functions.Call(ctx, question)
	if c.cpu.resume(); err != nil && statement.Err() == nil {
		return nil, capability.Errorf(capability.InvalidRequest, "a function of the guest has not returned within %s: %v",
			c.source.Patience(), err)
	}
	return answer, err
}

func valueOf(v sqlite3.Value) capability.Value {
	switch v.Type() {
	case sqlite3.INTEGER:
		return capability.Value{Kind: capability.Integer, Int: v.Int64()}
	case sqlite3.FLOAT:
		return capability.Value{Kind: capability.Real, Float: v.Float()}
	case sqlite3.TEXT:
		return capability.Value{Kind: capability.Text, Bytes: v.RawText()}
	case sqlite3.BLOB:
		return capability.Value{Kind: capability.Blob, Bytes: v.RawBlob()}
	case sqlite3.NULL:
	}
	return capability.Value{}
}

// describeColumns is the function wasmatrix_columns(TEXT). For each column of a statement's result,
// it returns the name, the declared type, and the column, table and schema that it comes from, as
// JSON. It doesn't run the statement.
func (c *Conn) describeColumns(call sqlite3.Context, args ...sqlite3.Value) {
	text := args[0].Text()
	// Preparing other statements, such as pragmas, has effects.
	if word, _ := capability.Keyword(text); word != "SELECT" && word != "VALUES" && word != "WITH" && !ChangesRows(word) {
		call.ResultError(errors.New("wasmatrix_columns needs a statement that reads or changes rows"))
		return
	}
	stmt, _, err := c.compile(text)
	if err != nil {
		call.ResultError(err)
		return
	}
	defer stmt.Close()
	columns := make([][]string, stmt.ColumnCount())
	for n := range columns {
		columns[n] = []string{
			stmt.ColumnName(n), stmt.ColumnDeclType(n), stmt.ColumnOriginName(n), stmt.ColumnTableName(n), stmt.ColumnDatabaseName(n),
		}
	}
	encoded, _ := json.Marshal(columns) // strings don't fail
	call.ResultRawText(encoded)
}

// filePart is the size of the parts that readFile returns.
const filePart = 1 << 20

// readFile is the function wasmatrix_file(OFFSET). It returns a part of the database's file, as the
// transaction sees it. The part is empty at the end.
func (c *Conn) readFile(call sqlite3.Context, args ...sqlite3.Value) {
	at := args[0].Int64()
	if c.main == nil || at < 0 {
		call.ResultError(errors.New("wasmatrix_file needs an offset, in a transaction that has read the database"))
		return
	}
	part := make([]byte, max(0, min(filePart, c.main.Size()-at)))
	if _, err := c.main.ReadAt(part, at); err != nil {
		c.broken = true
		call.ResultError(c.fail(err, sqlite3.IOERR))
		return
	}
	call.ResultBlob(part)
}
