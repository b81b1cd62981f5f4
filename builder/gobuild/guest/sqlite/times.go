package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

// SQLite compares times as text, so the rows of a database need one format, whichever kind of guest
// writes them. That is the format of the real driver, unless our SDK or a pool of version 0.7 has
// recorded another one in the view wasmatrix_times. See docs/internals/decisions/020-times.md.

// selectRecord returns the version of the schema and the SQL of that view, or NULL.
const selectRecord = "SELECT (SELECT schema_version || ' ' || sql FROM pragma_schema_version, main.sqlite_schema " +
	"WHERE name = 'wasmatrix_times')"

// recordedFormats has the formats of package wasmsql. pattern is for GLOB.
var recordedFormats = map[string]struct{ layout, pattern string }{
	"sqlite":  {time.DateTime + ".999999999", "????-??-?? ??:??:??"},
	"offset":  {time.DateTime + ".999999999-07:00", "????-??-?? ??:??:??*+00:00"},
	"rfc3339": {"2006-01-02T15:04:05.000000000Z07:00", "????-??-??T??:??:??.?????????Z"},
}

// example shows how a connection writes times.
func example() time.Time { return time.Unix(0, 5e8).UTC() }

// writeTimes converts the times among the arguments of a statement.
func (c *Conn) writeTimes(ctx context.Context, args []driver.NamedValue) error {
	for n, arg := range args {
		t, ok := arg.Value.(time.Time)
		if !ok {
			continue
		}
		if !c.knowsTimes {
			if err := c.chooseTimesLate(ctx); err != nil {
				return err
			}
		}
		if c.settings.WriteTime != nil {
			args[n].Value = c.settings.WriteTime(t)
		}
	}
	return nil
}

// chooseTimesLate is for a pool, whose guests can't be warmed after a query. It asks on another
// connection, because after a plain BEGIN, a read could make the first write fail.
func (c *Conn) chooseTimesLate(ctx context.Context) error {
	opened, err := wasmsql.Driver{}.Open(c.address)
	if err != nil {
		return needsGrant(err)
	}
	reader := &Conn{wholeConn: opened.(wholeConn), driver: c.driver}
	record, err := reader.value(ctx, selectRecord)
	if err == nil {
		err = c.chooseTimes(ctx, reader, record)
	}
	if err := errors.Join(err, reader.Close()); err != nil {
		c.knowsTimes = false
		return fmt.Errorf("find the format of the database's times: %w", err)
	}
	return nil
}

// keepsOwnTimes has the results of [Conn.keepsOwn], by database, driver and record.
var keepsOwnTimes sync.Map

// chooseTimes sets how the connection writes times, given the result of selectRecord.
func (c *Conn) chooseTimes(ctx context.Context, reader *Conn, result driver.Value) error {
	s := &c.settings
	c.knowsTimes = true
	record, ok := result.(string)
	if !ok {
		return nil
	}
	_, name, _ := strings.Cut(record, "'")
	name, _, _ = strings.Cut(name, "'")
	format, ok := recordedFormats[name]
	if !ok {
		return errors.New("the view wasmatrix_times names no format that this program knows; build it with a later wasmatrix")
	}
	recorded := func(t time.Time) driver.Value { return t.UTC().Format(format.layout) }
	if s.ChoosesTimes {
		if s.WriteTime(example()) == recorded(example()) {
			return nil
		}
		remarkOnFormats()
		if Locate == nil { // so it has written its earlier rows
			s.WriteTime = nil
		}
		return nil
	}
	key := [...]string{c.address, c.driver.Name, patternOf(s.WriteTime), record}
	keeps, known := keepsOwnTimes.Load(key)
	if !known {
		var err error
		if keeps, err = reader.keepsOwn(ctx, patternOf(s.WriteTime), format.pattern); err != nil {
			return err
		}
		keepsOwnTimes.Store(key, keeps)
	}
	switch {
	case keeps.(bool):
	case Locate == nil:
		s.WriteTime = nil // the SDK follows the view, and notices a conversion
	default:
		s.WriteTime = recorded
	}
	return nil
}

// patternOf returns the pattern for the times that a driver writes without options.
func patternOf(write func(time.Time) driver.Value) string {
	switch text := fmt.Sprint(write(example())); {
	case strings.HasSuffix(text, "Z"):
		return "????-??-??T??:??:??*"
	case strings.HasSuffix(text, "UTC"):
		return "????-??-?? ??:??:??* [+-]???? *"
	}
	return "????-??-?? ??:??:??*[+-]??:??"
}

// keepsOwn reports whether the rows have the driver's own format in spite of the view. A cron job
// of version 0.7 has created the view beside a process, for example.
func (c *Conn) keepsOwn(ctx context.Context, own, recorded string) (bool, error) {
	isOwn := "v GLOB '" + own + "' AND v NOT GLOB '" + recorded + "'"
	hasOwn, err := c.hasTimes(ctx, isOwn)
	if err != nil || !hasOwn {
		return false, err
	}
	isRecorded := "v GLOB '" + recorded + "'"
	if !strings.ContainsAny(recorded, "+Z") { // only a fraction tells such a time from CURRENT_TIMESTAMP
		isRecorded = "v GLOB '" + recorded + ".*' AND substr(v, 21) NOT GLOB '*[^0-9]*'"
	}
	mixed, err := c.hasTimes(ctx, isRecorded)
	if mixed {
		remarkOnFormats()
	}
	return !mixed || Locate != nil, err
}

// remarkOnFormats is for a database in which each kind of guest goes on with its own format.
// Another component can cause that at any time, so an error would end a running app.
func remarkOnFormats() {
	remark.Once("the program's driver and the view wasmatrix_times have different formats of times, " +
		"which may compare wrongly; convert them as docs/reference/go.md says")
}

// hasTimes reports whether a condition on v holds among the ten newest values of a column. Unless
// the column's type is for times, it must hold for all ten, so that no visitor's text decides.
func (c *Conn) hasTimes(ctx context.Context, condition string) (bool, error) {
	cases, err := c.value(ctx, `SELECT group_concat(format(
		' WHEN (SELECT total(%s) >= %d FROM (SELECT "%w" AS v FROM main."%w" %s LIMIT 10)) THEN 1',
		?, iif(c.type LIKE '%date%' OR c.type LIKE '%time%', 1, 10), c.name, t.name, iif(t.wr, '', 'ORDER BY _rowid_ DESC')), '')
		FROM pragma_table_list t CROSS JOIN pragma_table_info(t.name, 'main') c
		WHERE t.schema = 'main' AND t.type = 'table' AND t.name NOT GLOB 'sqlite_*' AND t.name NOT GLOB 'wasmatrix_*'`,
		driver.NamedValue{Ordinal: 1, Value: condition})
	if err != nil || cases == nil {
		return false, err
	}
	found, err := c.value(ctx, fmt.Sprint("SELECT CASE", cases, " END"))
	return found != nil, err
}
