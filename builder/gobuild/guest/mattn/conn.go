package sqlite3

import (
	"database/sql/driver"
	"fmt"
	"reflect"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

// SQLiteConn is a connection.
type SQLiteConn struct{ *sqlite.Conn }

// AutoCommit reports whether no transaction is open.
func (c *SQLiteConn) AutoCommit() bool { return !c.InTransaction() }

// RegisterFunc lets statements call a function that returns a value, or a value and an error.
func (c *SQLiteConn) RegisterFunc(name string, function any, pure bool) error {
	f := reflect.ValueOf(function)
	if f.Kind() != reflect.Func || f.Type().NumOut() < 1 || f.Type().NumOut() > 2 {
		return fmt.Errorf("%s must be a function with one or two results", name)
	}
	count := f.Type().NumIn()
	if f.Type().IsVariadic() {
		count = -1
	}
	return c.AddFunction(name, count, pure, func(args []driver.Value) (driver.Value, error) {
		in := make([]reflect.Value, len(args))
		for n, arg := range args {
			last := f.Type().NumIn() - 1
			wanted := f.Type().In(min(n, last))
			if count < 0 && n >= last {
				wanted = wanted.Elem()
			}
			if in[n] = argument(arg, wanted); !in[n].IsValid() {
				return nil, fmt.Errorf("argument %d of %s must be a %s, not a %T", n+1, name, wanted, arg)
			}
		}
		out := f.Call(in)
		if err, failed := out[len(out)-1].Interface().(error); failed {
			return nil, err
		}
		result, err := driver.DefaultParameterConverter.ConvertValue(out[0].Interface())
		if blob, ok := result.([]byte); ok && len(blob) == 0 {
			result = nil
		}
		return result, err
	})
}

// argument converts a value for a parameter. The result is invalid if it doesn't fit.
func argument(arg driver.Value, wanted reflect.Type) reflect.Value {
	zero, fits := reflect.Zero(wanted), false
	switch v := arg.(type) {
	case nil:
		arg = []byte(nil)
	case int64:
		if fits = zero.CanInt() || zero.CanUint(); wanted.Kind() == reflect.Bool {
			arg, fits = v != 0, true
		}
	case float64:
		fits = zero.CanFloat()
	default:
		fits = reflect.TypeOf(v).ConvertibleTo(wanted)
	}
	if !fits && wanted.Kind() != reflect.Interface {
		return reflect.Value{}
	}
	return reflect.ValueOf(arg).Convert(wanted)
}
