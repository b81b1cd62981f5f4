package driver

import (
	"database/sql"
	"database/sql/driver"

	sqlite3 "github.com/wasmatrix/wasmatrix/cli/gobuild/guest/ncruces"
	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/sqlite"
)

const name = "sqlite3"

func init() { sql.Register(name, &SQLite{}) }

// Open is like [sql.Open] with this driver.
func Open(dataSource string) (*sql.DB, error) { return sql.Open(name, dataSource) }

// SQLite opens the instance's database.
type SQLite struct{}

// Open implements [driver.Driver].
func (*SQLite) Open(dataSource string) (driver.Conn, error) {
	return sqlite.Open(dataSource, sqlite3.NewError)
}
