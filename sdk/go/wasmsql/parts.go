package wasmsql

import (
	"encoding/binary"
	"io"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// The flags of sql_run for the SQLite drivers of a process.
const asDriver, nextPart, dropRows = 0x100, 0x200, 0x400

// runAsDriver calls sql_run with the further flags that the connection needs, and notes whether the
// result has more parts. The caller holds abi.Calling.
func (c *conn) runAsDriver(run func(flags uint32) int32) int32 {
	if !c.raw || abi.Await == nil {
		return run(0)
	}
	size := run(asDriver)
	if size >= 0 {
		c.rest = abi.ResultNumber()
	}
	return size
}

// takeRest returns the number under which the node keeps more rows of the last statement, or 0.
func (c *conn) takeRest() (number int64) {
	number, c.rest = c.rest, 0
	return number
}

// continueResult returns the next part of a result and its number, which is 0 after the last part.
// With the flag dropRows, it drops the remaining parts instead.
func (c *conn) continueResult(number int64, flag uint32) (part values, again int64, err error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	argsAt, argsSize := abi.Data(binary.LittleEndian.AppendUint64([]byte{kindInteger}, uint64(number)))
	size := abi.Finished(abi.SQLRun(c.number, c.capability, c.database, "", argsAt, argsSize, nil, 0, flag, 0), nil, nil)
	if size < 0 {
		return nil, number, failure(size)
	}
	return abi.ResultUpTo(size), abi.ResultNumber(), nil
}

func (c *conn) drop(number int64) (err error) {
	if number != 0 {
		_, _, err = c.continueResult(number, dropRows)
	}
	return err
}

// fill makes sure that a row is unread, or returns io.EOF after the last one.
func (r *rows) fill() error {
	switch {
	case len(r.unread) > 0, r.err != nil:
	case r.rest == 0:
		return io.EOF
	default:
		r.all, r.rest, r.err = r.conn.continueResult(r.rest, nextPart)
		r.unread = r.all
	}
	return r.err
}
