package wasmsql

import (
	"database/sql/driver"
	"fmt"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// AddFunction lets the statements of a connection to SQLite call a scalar function in a process.
// arguments is their number, or -1 for any.
func (c *conn) AddFunction(name string, arguments int, pure bool, f func([]driver.Value) (driver.Value, error)) error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if abi.SQLFunctions == nil {
		return errorf(abi.ErrInvalidRequest, "the function %s in Go needs `process: true`", name)
	}
	if c.functions == nil {
		c.functions = map[string]func([]driver.Value) (driver.Value, error){}
		c.answer = c.callFunction
	}
	line := fmt.Sprintf("%q %d %t", name, arguments, pure)
	if c.functions[line] == nil {
		c.declared += line + "\n"
	}
	c.functions[line] = f
	_, err := abi.Called(abi.SQLFunctions(c.number, c.declared))
	return err
}

// callFunction answers a question of the node. A panic fails the statement.
func (c *conn) callFunction(question []byte) (answer []byte) {
	failure := func(why any) []byte { return abi.AppendItem([]byte{kindNull, kindText}, fmt.Sprint(why)) }
	defer func() {
		if p := recover(); p != nil {
			answer = failure(p)
		}
	}()
	var args []driver.Value
	list := values(question)
	f := c.functions[string(list.bytes())]
	for len(list) > 0 {
		args = append(args, list.next())
	}
	result, err := f(args)
	if err == nil {
		answer, _, err = encode(nil, []driver.NamedValue{{Value: result}}, sqliteTimes)
	}
	if err != nil {
		return failure(err)
	}
	return answer
}
