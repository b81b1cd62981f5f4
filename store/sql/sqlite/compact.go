package sqlite

import (
	"errors"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The drivers of a process do VACUUM INTO in two steps. The pragma wasmatrix_vacuum lets SQLite
// write a temporary file, and returns one row. The function wasmatrix_vacuumed reads that file.
const compactPragma, compactName = "wasmatrix_vacuum", "compact"

// compact is the file that VACUUM INTO writes. It lasts after SQLite has closed it.
type compact struct{ *temporary }

func (compact) Close() error { return nil }

// vacuumInto returns the query that answers the pragma.
func (c *Conn) vacuumInto() (query string, err error) {
	c.dropCompact()
	c.compacting = true
	defer func() { c.compacting = false }()
	err = c.with(optionsOf("VACUUM", ""), func() error { return c.exec("VACUUM INTO '" + compactName + "'") })
	if err != nil {
		c.dropCompact()
	}
	return "SELECT 1 AS " + compactPragma, err
}

// readCompact is the function wasmatrix_vacuumed(OFFSET). An offset outside of the file returns an
// empty part, and deletes the file.
func (c *Conn) readCompact(call sqlite3.Context, args ...sqlite3.Value) {
	at := args[0].Int64()
	switch {
	case at >= 0 && c.compact == nil:
		call.ResultError(errors.New("wasmatrix_vacuumed must follow PRAGMA " + compactPragma))
	case at < 0 || at >= c.compact.content.Size():
		c.dropCompact()
		call.ResultZeroBlob(0)
	default:
		part := make([]byte, min(filePart, c.compact.content.Size()-at))
		if _, err := c.compact.content.ReadAt(part, at); err != nil {
			call.ResultError(c.fail(capability.FromError(err), sqlite3.IOERR))
			return
		}
		call.ResultBlob(part)
	}
}

func (c *Conn) dropCompact() {
	if c.compact != nil {
		_ = c.compact.Close() // nothing in it is needed
		c.compact = nil
	}
}
