package sqlite

import (
	"context"
	"database/sql/driver"
	"fmt"
	"strings"
	"time"
)

// Settings are what a data source name asks for.
type Settings struct {
	Rules // empty in a pool

	// WriteTime returns how a time is stored. Read converts a stored value, by the declared type of
	// its column in upper case.
	WriteTime func(time.Time) driver.Value
	Read      func(v driver.Value, declared string) driver.Value
	// Finish converts a value last, also in a pool. It may be nil.
	Finish func(driver.Value) driver.Value
	// Zone is that of the times that are read, or nil for the stored one.
	Zone *time.Location
	// ChoosesTimes is set if an option says how times are written.
	ChoosesTimes bool

	pragmas []string
	lock    string // the option _txlock
}

// prepare applies the settings to a new connection.
func (c *Conn) prepare(ctx context.Context) error {
	s := &c.settings
	var text string
	for _, pragma := range s.pragmas {
		text += "PRAGMA " + pragma + ";"
	}
	if Locate == nil {
		s.Read = nil
	}
	if Locate == nil && !s.ChoosesTimes { // without a query, a guest can still be warmed
		if _, err := c.wholeConn.ExecContext(ctx, text, nil); err != nil {
			return fmt.Errorf("apply the options of the database: %w", c.driver.translate(err))
		}
		return nil
	}
	record, err := c.value(ctx, text+selectRecord)
	if err == nil {
		err = c.chooseTimes(ctx, c, record)
	}
	if err != nil {
		return fmt.Errorf("apply the options of the database: %w", err)
	}
	return nil
}

// IsTime reports whether the drivers take a declared type for that of times.
func IsTime(declared string) bool {
	return declared == "DATE" || declared == "DATETIME" || declared == "TIMESTAMP"
}

// Layouts are the formats of times that the drivers read. Most write the first one.
var Layouts = []string{
	time.DateTime + ".999999999-07:00", "2006-01-02T15:04:05.999999999-07:00", time.DateTime, "2006-01-02T15:04:05",
	"2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly,
}

// ParseTime reads a time in one of some formats. zone applies if the text has none. With a nil
// zone, that is UTC, and a time with the local offset is a local time.
func ParseTime(text string, layouts []string, zone *time.Location) (_ time.Time, ok bool) {
	if rest, utc := strings.CutSuffix(text, "Z"); utc {
		text, zone = rest, time.UTC
	}
	parse := time.Parse
	if zone != nil {
		parse = func(layout, text string) (time.Time, error) { return time.ParseInLocation(layout, text, zone) }
	}
	for _, layout := range layouts {
		if t, err := parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Unix returns the time of a number of seconds, or of milliseconds if it is too large for that.
func Unix(n int64) time.Time {
	if max(n, -n) > 1e12 {
		return time.UnixMilli(n).UTC()
	}
	return time.Unix(n, 0).UTC()
}

// Unit returns the functions that write and read times as numbers, for the ending of an option's
// value. They are nil for an unknown one.
func Unit(ending string) (write func(time.Time) int64, read func(int64) time.Time) {
	switch ending {
	case "":
		return time.Time.Unix, func(n int64) time.Time { return time.Unix(n, 0) }
	case "_milli":
		return time.Time.UnixMilli, time.UnixMilli
	case "_micro":
		return time.Time.UnixMicro, time.UnixMicro
	case "_nano":
		return time.Time.UnixNano, func(n int64) time.Time { return time.Unix(0, n) }
	}
	return nil, nil
}
