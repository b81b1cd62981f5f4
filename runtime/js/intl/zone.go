package intl

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // hosts may lack the database

	"github.com/wasmatrix/wasmatrix/runtime/js/intl/cldr"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// zone is a time zone.
type zone struct {
	// name is CLDR's own, or an offset.
	name     string
	location *time.Location
}

var offsetSyntax = regexp.MustCompile(`^([+-])([01]\d|2[0-3])(?::?([0-5]\d))?$`)

func loadZone(name string) (zone, error) {
	if match := offsetSyntax.FindStringSubmatch(name); match != nil {
		seconds := int(lastDigits(match[2])*3600 + lastDigits(match[3])*60)
		if match[1] == "-" {
			seconds = -seconds
		}
		location := time.FixedZone("", seconds)
		return zone{time.Time{}.In(location).Format("-07:00"), location}, nil
	}
	if known := cldr.Shared().Get("zone/" + strings.ToLower(name)); known != "" {
		if known == "Etc/GMT" {
			known = "Etc/UTC"
		}
		if location, err := time.LoadLocation(known); err == nil {
			return zone{known, location}, nil
		}
	}
	return zone{}, native.RangeError("the time zone %q is unknown: write one such as UTC, Europe/Berlin or +05:30", name)
}

// String returns the name for scripts.
func (z zone) String() string {
	if z.name == "Etc/UTC" {
		return "UTC"
	}
	return z.name
}

// zoneOffset returns how many milliseconds the zone of a DateTimeFormat is ahead of UTC at a time.
func zoneOffset(c *native.Call) (any, error) {
	s, err := serviceOf(c)
	if err != nil {
		return nil, err
	}
	f, ok := s.worker.(*dateFormat)
	if !ok {
		return nil, native.TypeError("this class of Intl has no time zone")
	}
	_, seconds := time.UnixMilli(int64(c.Number(1))).In(f.zone.location).Zone()
	return seconds * 1000, nil
}

var zoneNames = sync.OnceValue(func() []string {
	var names []string
	for _, key := range cldr.Shared().Below("zone/") {
		if name := cldr.Shared().Get("zone/" + key); strings.Contains(name, "/") && !strings.HasPrefix(name, "Etc/") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
})

// displayName returns a name such as "Eastern Standard Time" or EST, or else the offset.
func (z zone) displayName(table *cldr.Table, t time.Time, long bool) string {
	_, offset := t.Zone()
	form := "/short/"
	if long {
		form = "/long/"
	}
	// Some databases give Ireland a negative daylight saving time in winter.
	if irish := z.name == "Europe/Dublin" && t.Year() > 1971; irish && offset > 0 || !irish && t.IsDST() {
		form += "daylight"
	} else {
		form += "standard"
	}
	const none = "∅∅∅" // CLDR's way to remove a name that a parent has
	name := table.Get("zone/"+z.name+form, "zone/"+z.metazone(t)+form)
	return cmp.Or(strings.TrimPrefix(name, none), offsetName(table, t, long))
}

// metazone returns the group of zones whose names the zone has at a time, or "".
func (z zone) metazone(t time.Time) string {
	now := t.UTC().Format("2006-01-02 15:04")
	for use := range strings.SplitSeq(cldr.Shared().Get("metazones/"+z.name), ";") {
		if f := strings.Split(use, ","); len(f) == 3 && cmp.Or(f[1], "1970") <= now && now < cmp.Or(f[2], "9999") {
			return f[0]
		}
	}
	return ""
}

// offsetName returns a name such as GMT+2 or GMT+02:00.
func offsetName(table *cldr.Table, t time.Time, long bool) string {
	_, offset := t.Zone()
	pattern, negative, _ := strings.Cut(table.Get("hourFormat"), ";")
	if offset < 0 {
		pattern, offset = negative, -offset
	}
	sign, rest, _ := strings.Cut(pattern, "H")
	separator := strings.Trim(rest, "Hm")
	text := fmt.Sprint(offset / 3600)
	if long {
		text = fmt.Sprintf("%02d", offset/3600)
	}
	if long || offset%3600 != 0 {
		text += fmt.Sprintf("%s%02d", separator, offset/60%60)
	}
	if offset%60 != 0 {
		text += fmt.Sprintf("%s%02d", separator, offset%60)
	}
	return fill(table.Get("gmtFormat"), sign+text, "")
}
