package wasmsql

import (
	"database/sql"
	"database/sql/driver"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

func init() { sql.Register("wasmatrix", Driver{}) } //nolint:gochecknoinits // database/sql finds drivers this way

// Driver is the driver. Programs rarely need it, as it is registered under the name "wasmatrix".
type Driver struct{}

// The dialects that the driver treats differently.
const (
	sqlite = "sqlite"
	mysql  = "mysql"
)

// address identifies a database.
type address struct{ capability, database string }

// The state that all connections share. abi.Calling guards it.
var (
	lastNumber uint32
	writers    = map[address]*writer{}
)

// Open returns a connection to PROVIDER or PROVIDER/DATABASE. It returns an error if the instance
// may not read the database.
func (Driver) Open(name string) (driver.Conn, error) {
	c := &conn{}
	c.capability, c.database, _ = strings.Cut(strings.TrimSpace(name), "/")
	if c.capability == "" || strings.ContainsAny(name, ":?@") { // it may contain a password
		return nil, errorf(abi.ErrInvalidRequest,
			`sql.Open needs the id of a provider, such as "sql" or "sql/DATABASE"; the provider has the address of the database`)
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if status := abi.SQLDialect(c.capability, c.database); status < 0 {
		return nil, failure(status)
	}
	lastNumber++
	c.number, c.dialect = lastNumber, string(abi.Result())
	if c.dialect == sqlite {
		if writers[c.address] == nil {
			writers[c.address] = &writer{turn: make(chan struct{}, 1)}
		}
		c.writer = writers[c.address]
	}
	return c, nil
}
