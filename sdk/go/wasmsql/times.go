package wasmsql

import (
	"database/sql/driver"
	"math"
	"strings"
	"time"
)

// timeFormat is a way to write times in UTC as text, so that they sort correctly among themselves.
type timeFormat struct{ name, layout string }

var (
	// sqliteTimes is the format of CURRENT_TIMESTAMP and datetime(), with a fraction if there is one.
	sqliteTimes = &timeFormat{"sqlite", "2006-01-02 15:04:05.999999999"}
	// offsetTimes is the format of mattn/go-sqlite3.
	offsetTimes = &timeFormat{"offset", "2006-01-02 15:04:05.999999999-07:00"}
	// rfc3339Times is the only format that the SDK of version 0.2 writes.
	rfc3339Times = &timeFormat{"rfc3339", "2006-01-02T15:04:05.000000000Z07:00"}
)

// formatNamed returns the format with a name, or nil.
func formatNamed(name string) *timeFormat {
	for _, f := range []*timeFormat{sqliteTimes, offsetTimes, rfc3339Times} {
		if f.name == name {
			return f
		}
	}
	return nil
}

// asTime returns the time that a value describes, in UTC unless it has a zone. Any other value
// stays as it is.
func asTime(v driver.Value) driver.Value {
	switch v := v.(type) {
	case string:
		if t, ok := parseTime(v); ok {
			return t
		}
	case int64:
		return fromNumber(v, 0)
	case float64:
		if whole, fraction := math.Modf(v); math.Abs(whole) < math.MaxInt64 {
			return fromNumber(int64(whole), fraction)
		}
	}
	return v
}

// The formats that SQLite's functions and other drivers write. Parsing accepts a fraction after
// the seconds.
var (
	layoutsWithT = []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15:04Z07:00"}
	otherLayouts = []string{
		time.DateTime, "2006-01-02 15:04:05Z07:00", time.DateOnly, "2006-01-02 15:04:05 -0700", "2006-01-02 15:04",
		"2006-01-02 15:04Z07:00",
	}
)

func parseTime(text string) (_ time.Time, ok bool) {
	layouts := otherLayouts
	if len(text) > len(time.DateOnly) && text[len(time.DateOnly)] == 'T' {
		layouts = layoutsWithT
	} else if strings.Count(text, " ") > 2 { // time.Time.String adds the zone's name and a monotonic clock
		text = strings.Join(strings.SplitN(text, " ", 4)[:3], " ")
	}
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Julian days, at whose noon these years begin.
const julianYear1, julianYear1970, julianYear10000 = 1721426, 2440588, 5373485

// unixYear10000 is the Unix time at which the year 10000 begins.
const unixYear10000 = 253402300800

// fromNumber returns the time of a Julian day or a Unix time. The unit of a Unix time is the
// largest one that gives a year below 10000, from seconds to nanoseconds.
func fromNumber(n int64, fraction float64) time.Time {
	if julianYear1-1 <= n && n < julianYear10000 {
		const day = 24 * 60 * 60 * 1000 // in milliseconds, which is the precision of julianday()
		return time.UnixMilli((n-julianYear1970)*day + day/2 + int64(math.Round(fraction*day))).UTC()
	}
	perSecond := int64(1)
	for perSecond < 1e9 && (n/perSecond >= unixYear10000 || n/perSecond <= -unixYear10000) {
		perSecond *= 1000
	}
	unit := time.Second / time.Duration(perSecond)
	rest := time.Duration(fraction * float64(unit)).Round(time.Microsecond) // further digits are rounding errors
	return time.Unix(n/perSecond, n%perSecond*int64(unit)).Add(rest).UTC()
}
