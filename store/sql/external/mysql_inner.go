package external

import (
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
)

// inner reaches into a connection of go-sql-driver/mysql for three things that it doesn't export:
// whether a transaction is open, the counts of a query that returned no rows, and a way to send
// COM_RESET_CONNECTION. SQL replaces none of them on both MySQL and MariaDB.
//
// If a new version of the driver changes these fields, every connection and test fails.
type inner struct {
	stream                        net.Conn // above TLS
	status, affectedRows, inserts reflect.Value
}

func innerOf(c mysqlConn) (in inner, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("this version of the MySQL driver isn't supported: %v", p)
		}
	}()
	fields := reflect.ValueOf(c).Elem()
	stream, result := fields.FieldByName("netConn"), fields.FieldByName("result")
	exported := reflect.NewAt(stream.Type(), stream.Addr().UnsafePointer()).Elem()
	in = inner{
		stream:       exported.Interface().(net.Conn), //nolint:forcetypeassert // recovered
		status:       fields.FieldByName("status"),
		affectedRows: result.FieldByName("affectedRows"),
		inserts:      result.FieldByName("insertIds"),
	}
	in.inTransaction()
	in.counts()
	return in, nil
}

// inTransaction reports whether a transaction was open at the server's last successful answer.
func (in inner) inTransaction() bool {
	const serverStatusInTrans = 1
	return in.status.Uint()&serverStatusInTrans != 0
}

// counts returns the changed rows and the inserted id of the last statement.
func (in inner) counts() (changes, id int64) {
	last := func(list reflect.Value) int64 {
		if list.Len() == 0 {
			return 0
		}
		return list.Index(list.Len() - 1).Int()
	}
	return last(in.affectedRows), last(in.inserts)
}

// resetConnection sends COM_RESET_CONNECTION while the driver is idle.
func (in inner) resetConnection() error {
	// A packet begins with three bytes for its length and one for its number.
	const command = 0x1f
	if _, err := in.stream.Write([]byte{1, 0, 0, 0, command}); err != nil {
		return err
	}
	var header [4]byte
	if _, err := io.ReadFull(in.stream, header[:]); err != nil {
		return err
	}
	answer := make([]byte, int(header[0])|int(header[1])<<8|int(header[2])<<16)
	if _, err := io.ReadFull(in.stream, answer); err != nil {
		return err
	}
	if len(answer) == 0 || answer[0] != 0 {
		return errors.New("the server can't reset a connection")
	}
	return nil
}
