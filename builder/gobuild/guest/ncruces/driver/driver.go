package driver

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	sqlite3 "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/ncruces"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

const name = "sqlite3"

func init() { sql.Register(name, &SQLite{}) }

// Open is like [sql.Open] with this driver.
func Open(dataSource string) (*sql.DB, error) { return sql.Open(name, dataSource) }

// SQLite opens the instance's database.
type SQLite struct{}

// Open implements [driver.Driver].
func (*SQLite) Open(dataSource string) (driver.Conn, error) {
	d := sqlite.Driver{Name: "ncruces", Rules: rules, Configure: configure, Translate: sqlite3.NewError, Strict: true}
	c, err := d.Open(dataSource)
	if err != nil {
		return nil, err
	}
	return c, nil
}

func configure(options url.Values, s *sqlite.Settings) error {
	format, fromNumber := options.Get("_timefmt"), anyUnit
	s.ChoosesTimes = format != "" && format != "auto" && format != "rfc3339"
	switch toNumber, from := sqlite.Unit(strings.TrimPrefix(format, "unixepoch")); {
	case format == "" || format == "auto" || format == "rfc3339":
		s.WriteTime = func(t time.Time) driver.Value { return t.Format(time.RFC3339Nano) }
	case format == "sqlite":
		s.WriteTime = func(t time.Time) driver.Value { return t.UTC().Format(time.DateTime) }
	case toNumber != nil:
		s.WriteTime, fromNumber = func(t time.Time) driver.Value { return toNumber(t) }, from
	case sqlite.Locate != nil && strings.Contains(format, "2006"):
		useLayout(s, format)
		return nil
	default:
		return fmt.Errorf("_timefmt=%s: wasmatrix has auto, rfc3339, sqlite, unixepoch with _milli, _micro or _nano, "+
			"and in a process layouts with a year", format)
	}
	s.Read = func(stored driver.Value, declared string) driver.Value { return read(stored, declared, fromNumber) }
	return nil
}

// useLayout writes and reads times in a layout of package time.
func useLayout(s *sqlite.Settings, layout string) {
	longest := time.DateTime + ".000"
	inUTC := strings.HasPrefix(longest, strings.Replace(layout, "T", " ", 1)) // SQLite's own formats mean UTC
	s.WriteTime = func(t time.Time) driver.Value {
		if inUTC {
			t = t.UTC()
		}
		return t.Format(layout)
	}
	s.Read = func(stored driver.Value, declared string) driver.Value {
		if text, ok := stored.(string); ok && (sqlite.IsTime(declared) || declared == "TIME") {
			if t, err := time.Parse(layout, text); err == nil {
				return t
			}
		}
		return read(stored, declared, anyUnit)
	}
}

// anyUnit returns the time of a Julian day or a Unix time. Its unit is the largest one that gives a
// year below 10000.
func anyUnit(n int64) time.Time {
	const julian1970, julian10000, unix10000, day = 2440588, 5373485, 253402300800, 24 * 60 * 60
	if 0 <= n && n < julian10000 {
		return time.Unix((n-julian1970)*day+day/2, 0)
	}
	perSecond := int64(1)
	for perSecond < 1e9 && n/perSecond >= unix10000 {
		perSecond *= 1000
	}
	return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond))
}

func read(stored driver.Value, declared string, fromNumber func(int64) time.Time) driver.Value {
	isTime := sqlite.IsTime(declared) || declared == "TIME"
	switch v := stored.(type) {
	case int64:
		if isTime {
			return fromNumber(v).UTC()
		}
		if declared == "BOOLEAN" && (v == 0 || v == 1) {
			return v == 1
		}
	case float64:
		if whole, fraction := math.Modf(v); isTime {
			from, to := fromNumber(int64(whole)), fromNumber(int64(whole)+1)
			return from.Add(time.Duration(fraction * float64(to.Sub(from)))).UTC()
		}
	case string:
		if isTime || declared != "TEXT" && len(v) > len(time.DateTime) && v[len(time.DateOnly)] == 'T' {
			if t, ok := sqlite.ParseTime(v, sqlite.Layouts, nil); ok && (isTime || t.Format(time.RFC3339Nano) == v) {
				return t
			}
		}
	}
	return stored
}
