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

// shared is what the connections to an SQLite database share.
type shared struct {
	writer writer
	known  knownTimes
}

// The state of all connections. abi.Calling guards it.
var (
	lastNumber uint32
	databases  = map[address]*shared{}
)

// Open returns a connection to PROVIDER or PROVIDER/DATABASE, which ?times=FORMAT may follow. It
// returns an error if the instance may not read the database.
func (Driver) Open(name string) (driver.Conn, error) {
	c := &conn{}
	place, option, hasOption := strings.Cut(strings.TrimSpace(name), "?")
	c.capability, c.database, _ = strings.Cut(place, "/")
	if c.capability == "" || strings.ContainsAny(name, ":@") { // it may contain a password
		return nil, errorf(abi.ErrInvalidRequest,
			`sql.Open needs the id of a provider, such as "sql" or "sql/DATABASE"; the provider has the address of the database`)
	}
	if c.raw = option == "times=raw"; c.raw { // for the drivers of a process, which convert times themselves
		c.chosen = sqliteTimes
	} else if hasOption {
		format, ok := strings.CutPrefix(strings.ToLower(option), "times=")
		if c.chosen = formatNamed(format); !ok || c.chosen == nil {
			return nil, errorf(abi.ErrInvalidRequest,
				"sql.Open doesn't know the option after the ?; it takes only times=sqlite, times=offset or times=rfc3339")
		}
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if status := abi.SQLDialect(c.capability, c.database); status < 0 {
		return nil, failure(status)
	}
	lastNumber++
	c.number, c.dialect = lastNumber, string(abi.Result())
	if c.dialect == sqlite && !c.raw {
		if databases[c.address] == nil {
			databases[c.address] = &shared{writer: writer{turn: make(chan struct{}, 1)}}
		}
		c.writer, c.known = &databases[c.address].writer, &databases[c.address].known
	}
	return c, nil
}
