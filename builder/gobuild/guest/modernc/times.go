package sqlite

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
)

// stringLayout is that of [time.Time.String], without the monotonic clock.
const stringLayout = time.DateTime + ".999999999 -0700 MST"

var (
	written = map[string]string{"sqlite": sqlite.Layouts[0], "datetime": time.DateTime, "string_no_monotonic": stringLayout}
	layouts = append([]string{stringLayout}, sqlite.Layouts...)
)

// times holds the options for times.
type times struct {
	zone           *time.Location
	layout         string // empty for time.Time.String
	toNumber       func(time.Time) int64
	fromNumber     func(int64) time.Time
	numbers, texts bool // the options _inttotime and _texttotime
	untypedTexts   bool // are read as times
}

func configure(options url.Values, s *sqlite.Settings) (err error) {
	format, unit, zone := options.Get("_time_format"), options.Get("_time_integer_format"), options.Get("_timezone")
	o := &times{layout: written[format], fromNumber: sqlite.Unix}
	if format == "" && isFork {
		o.layout = sqlite.Layouts[0]
	}
	if format != "" && o.layout == "" {
		return fmt.Errorf("_time_format=%s: want sqlite, datetime or string_no_monotonic", format)
	}
	if unit != "" {
		if o.toNumber, o.fromNumber = sqlite.Unit(strings.TrimPrefix(unit, "unix")); o.toNumber == nil {
			return fmt.Errorf("_time_integer_format=%s: want unix, unix_milli, unix_micro or unix_nano", unit)
		}
	}
	if before(43) { // it guesses the unit
		o.fromNumber = sqlite.Unix
	}
	for option, on := range map[string]*bool{"_inttotime": &o.numbers, "_texttotime": &o.texts} {
		if *on, err = strconv.ParseBool(cmp.Or(options.Get(option), "false")); err != nil {
			return fmt.Errorf("%s: %w", option, err)
		}
	}
	o.untypedTexts = o.texts && !before(54)
	if zone != "" {
		o.zone, err = time.LoadLocation(zone)
	}
	s.ScanType = o.scanType
	s.WriteTime, s.Read, s.Zone, s.ChoosesTimes = o.write, o.read, o.zone, format+unit+zone != ""
	return err
}

func (o *times) write(t time.Time) driver.Value {
	if o.zone != nil {
		t = t.In(o.zone)
	}
	switch {
	case o.toNumber != nil:
		return o.toNumber(t)
	case o.layout != "":
		return t.Format(o.layout)
	}
	return t.String()
}

func (o *times) read(stored driver.Value, declared string) driver.Value {
	switch v := stored.(type) {
	case int64:
		if o.numbers && sqlite.IsTime(declared) {
			return o.fromNumber(v).UTC()
		}
	case string:
		if sqlite.IsTime(declared) || declared == "" && o.untypedTexts {
			text, _, _ := strings.Cut(v, " m=")
			if t, ok := sqlite.ParseTime(text, layouts, o.zone); ok {
				return t
			}
		}
	}
	return stored
}
