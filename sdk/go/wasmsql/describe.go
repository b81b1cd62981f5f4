package wasmsql

import (
	"context"
	"database/sql/driver"
	"errors"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Explain runs an EXPLAIN for its error, without waiting for other writers. The node may refuse an
// explained write, but only after it has prepared it.
func (c *conn) Explain(ctx context.Context, query string, args []driver.NamedValue) error {
	before := c.flags
	c.flags |= readOnly
	_, err := c.ExecContext(ctx, query, args)
	if c.flags = before; errors.Is(err, abi.ErrPermissionDenied) {
		return nil
	}
	return err
}

// DeclaredType returns the type of a column as its table spells it.
func (c *columns) DeclaredType(column int) string {
	list := values(c.encoded)
	list.integer()
	for range 2*column + 1 {
		list.bytes()
	}
	return string(list.bytes())
}
