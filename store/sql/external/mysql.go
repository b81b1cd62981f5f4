package external

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/wasmatrix/wasmatrix/capability"
)

// mySQL is a session with MySQL or MariaDB. The driver gets no context, because it would close the
// connection and leave the statement running.
type mySQL struct {
	conn   mysqlConn
	inner  inner
	socket *limitedSocket
	config *mysql.Config
	id     int64  // of the connection, on the server
	fresh  string // its database, user and role when it was opened
	failed bool

	readOnly bool // the session's transactions are
}

var errLocalFile = capability.Errorf(capability.PermissionDenied, "LOAD DATA LOCAL would read a file of the node; use INSERT")

// setUp prepares a new or reset session. A reset keeps the database and the role, so it returns an
// error if they have changed.
func (m *mySQL) setUp() error {
	m.readOnly = false
	if err := m.exec("SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 1"); err != nil {
		return err
	}
	out := &result{overflow: func(error) {}}
	const who = "SELECT CAST(CONNECTION_ID() AS SIGNED), DATABASE(), CURRENT_USER(), CURRENT_ROLE()"
	err := m.query(capability.Statement{Text: who}, out)
	if code(err) == "1305" { // MySQL 5.7 has no roles
		err = m.query(capability.Statement{Text: strings.TrimSuffix(who, ", CURRENT_ROLE()")}, out)
	}
	if err != nil {
		return err
	}
	id, rest, _ := out.Rows.Next()
	if m.fresh != "" && m.fresh != string(rest) {
		return errors.New("the connection has another database or role")
	}
	m.id, m.fresh = id.Int, string(rest)
	return nil
}

func (m *mySQL) run(st capability.Statement, out *result) (err error) {
	if st.ReadOnly {
		if st.Text, _, err = classify(st.Text, mysqlControl); err != nil {
			return err
		}
	}
	before := m.inTransaction()
	defer func() {
		out.committed = before && !m.inTransaction() && !capability.EndsTransaction(st.Text) && capability.MySQL.MayCommit(st.Text)
	}()
	if err = m.restrict(st.ReadOnly); err == nil {
		err = m.query(st, out)
	}
	if err == nil {
		m.count(st, out)
		return nil
	}
	switch {
	case m.socket.left <= 0:
		m.failed = true
		return capability.ErrTooManyRows
	case code(err) == "" && strings.HasSuffix(err.Error(), "is not registered"):
		out.unsent = true
		return errLocalFile
	}
	// An error doesn't say whether it has ended the transaction, but the answer to a ping does.
	m.failed = m.broken() || m.ping() != nil
	return err
}

// restrict makes the following transactions read-only or not.
func (m *mySQL) restrict(readOnly bool) (err error) {
	switch {
	case readOnly == m.readOnly:
		return nil
	case !readOnly:
		err = m.exec("SET SESSION TRANSACTION READ WRITE")
	case m.inTransaction():
		return capability.Errorf(capability.InvalidRequest, "MySQL can't run a read-only statement in a transaction that may write")
	default:
		err = m.exec("SET SESSION TRANSACTION READ ONLY")
	}
	if err == nil {
		m.readOnly = readOnly
	}
	return err
}

func (m *mySQL) exec(statement string) error {
	m.socket.left = maxMySQLRow
	_, err := m.conn.ExecContext(context.Background(), statement, nil)
	return err
}

func (m *mySQL) query(st capability.Statement, out *result) error {
	m.socket.left = maxMySQLRow
	if len(st.Args) == 0 {
		rows, err := m.conn.QueryContext(context.Background(), st.Text, nil)
		if err != nil {
			return err
		}
		return m.read(rows, out)
	}
	args, err := mysqlArguments(st.Args)
	if err != nil {
		return err
	}
	prepared, err := m.conn.Prepare(st.Text)
	if err != nil {
		return err
	}
	defer prepared.Close()
	if n := prepared.NumInput(); n != len(args) {
		return capability.Errorf(capability.InvalidRequest, "the statement has %d parameters, but got %d arguments", n, len(args))
	}
	rows, err := prepared.Query(args) //nolint:staticcheck // there is no context
	if err != nil {
		return err
	}
	return m.read(rows, out)
}

// mysqlRows is what the driver's rows can do.
type mysqlRows interface {
	driver.RowsNextResultSet
	driver.RowsColumnTypeDatabaseTypeName
}

// read reads all sets of rows, and keeps the last. A procedure may return several.
func (m *mySQL) read(from driver.Rows, out *result) (err error) {
	rows := from.(mysqlRows) //nolint:forcetypeassert // every test would fail
	defer rows.Close()
	for err == nil && len(rows.Columns()) > 0 {
		columns := make([]capability.Column, len(rows.Columns()))
		for n, name := range rows.Columns() {
			columns[n] = capability.Column{Name: name, Type: rows.ColumnTypeDatabaseTypeName(n)}
		}
		out.start(columns)
		row := make([]driver.Value, len(columns))
		for err = rows.Next(row); err == nil; err = rows.Next(row) {
			m.socket.left = maxMySQLRow
			for n, value := range row {
				out.add(mysqlValue(columns[n].Type, value))
			}
		}
		if errors.Is(err, io.EOF) {
			err = rows.NextResultSet()
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// count adds the changes and the inserted id to a result.
func (m *mySQL) count(st capability.Statement, out *result) {
	out.Changes, out.LastInsertID = m.inner.counts()
	if word, _ := capability.Keyword(st.Text); out.Columns != nil && (word == "INSERT" || word == "DELETE" || word == "REPLACE") {
		values, _ := out.Rows.Count() // of RETURNING
		out.Changes = int64(values / len(out.Columns))
	}
}

func (m *mySQL) inTransaction() bool { return m.inner.inTransaction() }

func (m *mySQL) broken() bool { return m.failed || !m.conn.IsValid() }

func (m *mySQL) ping() error {
	m.socket.left = maxMySQLRow
	return m.conn.Ping(context.Background())
}

func (m *mySQL) refusesWrites() (bool, error) {
	out := &result{overflow: func(error) {}}
	const query = "SELECT CONCAT(@@global.read_only) NOT IN ('0', 'OFF') " +
		"OR CONCAT(@@global.innodb_read_only) NOT IN ('0', 'OFF') LIMIT 1"
	if err := m.query(capability.Statement{Text: query}, out); err != nil {
		return false, err
	}
	answer, _, _ := out.Rows.Next()
	return answer.Int != 0, nil
}

func (m *mySQL) reset() error {
	if err := m.inner.resetConnection(); err != nil {
		return err
	}
	return m.setUp()
}

func (m *mySQL) quit() { _ = m.conn.Close() }

func mysqlArguments(values capability.Values) (args []driver.Value, err error) {
	for v := range values.All() {
		var arg driver.Value
		switch v.Kind {
		case capability.Null:
		case capability.Integer:
			arg = v.Int
		case capability.Boolean:
			arg = v.Int != 0
		case capability.Real:
			arg = v.Float
		case capability.Text, capability.Blob:
			arg = v.Bytes
		case capability.Time:
			if arg, err = time.Parse(time.RFC3339, string(v.Bytes)); err != nil {
				return nil, capability.Errorf(capability.InvalidRequest, "argument %d is no time of RFC 3339: %.40q", len(args)+1, v.Bytes)
			}
		}
		args = append(args, arg)
	}
	return args, nil
}

func mysqlValue(columnType string, value driver.Value) capability.Value {
	switch v := value.(type) {
	case nil:
		return capability.Value{}
	case int64:
		return capability.Value{Kind: capability.Integer, Int: v}
	case float64:
		return capability.Value{Kind: capability.Real, Float: v}
	case float32: // 0.1 stays 0.1
		f, _ := strconv.ParseFloat(strconv.FormatFloat(float64(v), 'g', -1, 32), 64)
		return capability.Value{Kind: capability.Real, Float: f}
	case []byte:
		switch columnType {
		case "DATE", "DATETIME", "TIMESTAMP":
			return timeOf(v, time.DateTime, time.DateOnly)
		case "BINARY", "VARBINARY", "TINYBLOB", "BLOB", "MEDIUMBLOB", "LONGBLOB", "BIT", "GEOMETRY", "VECTOR":
			return capability.Value{Kind: capability.Blob, Bytes: v}
		}
		return text(v)
	}
	return text(fmt.Append(nil, value))
}
