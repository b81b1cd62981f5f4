package sqlite3

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

func init() { sql.Register("sqlite3", &SQLiteDriver{}) }

// SQLiteDriver opens the instance's databases.
type SQLiteDriver struct {
	// ConnectHook is called for each new connection. It may be nil.
	ConnectHook func(*SQLiteConn) error
}

// SQLiteTimestampFormats are the formats of times. The driver writes the first one.
var SQLiteTimestampFormats = slices.Clone(sqlite.Layouts)

// Version returns the version of SQLite on the nodes of the release that has built the program.
func Version() (text string, number int, sourceID string) {
	return "3.55.0", 3055000, "2026-12-07 14:18:39 c63252be05c68d554991a6c822b67595ea358916c16f2c27d1c611000e56a985"
}

// Open implements [driver.Driver].
func (d *SQLiteDriver) Open(name string) (driver.Conn, error) {
	opened, err := sqlite.Driver{Name: "mattn", Rules: rules(), Configure: configure, Translate: func(code int, cause error) error {
		return Error{Code: ErrNo(code & 0xff), ExtendedCode: ErrNoExtended(code), cause: cause}
	}}.Open(name)
	if err != nil {
		return nil, err
	}
	c := &SQLiteConn{opened}
	if d.ConnectHook != nil {
		if err := d.ConnectHook(c); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

func configure(options url.Values, s *sqlite.Settings) (err error) {
	s.Read, s.WriteTime = read, func(t time.Time) driver.Value { return t.Format(SQLiteTimestampFormats[0]) }
	if before(11, 0) {
		s.Finish = textAsBytes
	}
	if zone := options.Get("_loc"); strings.EqualFold(zone, "auto") {
		s.Zone = time.Local
	} else if zone != "" {
		s.Zone, err = time.LoadLocation(zone)
	}
	return err
}

func read(stored driver.Value, declared string) driver.Value {
	switch v := stored.(type) {
	case int64:
		if sqlite.IsTime(declared) {
			return sqlite.Unix(v)
		} else if declared == "BOOLEAN" {
			return v > 0
		}
	case string:
		if sqlite.IsTime(declared) {
			t, _ := sqlite.ParseTime(v, SQLiteTimestampFormats, time.UTC) // other texts become the zero time
			return t
		}
	}
	return stored
}

// textAsBytes returns a value as versions up to 1.10 do. To them, an empty blob is NULL.
func textAsBytes(value driver.Value) driver.Value {
	switch v := value.(type) {
	case string:
		return []byte(v)
	case []byte:
		if len(v) == 0 {
			return nil
		}
	}
	return value
}

// Error is a statement that SQLite has rejected.
type Error struct {
	Code         ErrNo
	ExtendedCode ErrNoExtended

	cause error
}

func (e Error) Error() string {
	if e.cause == nil {
		return e.Code.Error()
	}
	return e.cause.Error()
}

// Unwrap returns the error of the node.
func (e Error) Unwrap() error { return e.cause }

// ErrNo is a result code.
type ErrNo int

func (n ErrNo) Error() string { return sqlite.Reason(int(n)) }

// Extend returns an extended code.
func (n ErrNo) Extend(by int) ErrNoExtended { return ErrNoExtended(int(n) | by<<8) }

// ErrNoExtended is an extended result code.
type ErrNoExtended int

func (n ErrNoExtended) Error() string { return ErrNo(n).Error() }
