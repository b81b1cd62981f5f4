package runtime

import "github.com/wasmatrix/wasmatrix/capability"

// The flags of sql_run for the SQLite drivers of a process.
const (
	// sqlAsDriver asks for [capability.Statement.InParts] and [capability.SQLState.Patient].
	sqlAsDriver = 0x100
	// These two run no statement. Their argument is the number of a result.
	sqlNextPart = 0x200
	sqlDropRows = 0x400
)

// driverFlags returns those of the flags above that the guest may use.
func (h *host) driverFlags() uint32 {
	if h.sql.functions.Call == nil { // only the connections of a process have it
		return 0
	}
	return sqlAsDriver | sqlNextPart | sqlDropRows
}

// continueResult returns the next part of a result, or drops its remaining parts.
func (h *host) continueResult(flags uint32, args capability.Values) (_ int64, err error) {
	number, _, _ := args.Next()
	switch {
	case h.refused != nil:
		return 0, h.refused
	case flags&sqlDropRows != 0:
		h.sql.cursors.Drop(number.Int)
		return 0, nil
	}
	h.result, h.number, err = h.sql.cursors.Next(number.Int)
	return int64(len(h.result)), err
}
