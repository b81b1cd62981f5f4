package moment

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// dates are the layouts of points in time that people and programs write, including our own output.
// Seconds may have a fraction. A time without a zone is local.
var dates = []string{
	"2006-01-02T15:04:05Z07:00", "2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05 Z07:00", "2006-01-02 15:04:05 -0700",
	"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04", "2006-01-02",
	"2006-01-02T15:04Z07:00", "2006-01-02 15:04Z07:00", "2006-01-02 15:04 Z07:00",
}

// units matches a unit that is written as a word, and has its first letter.
var units = regexp.MustCompile(`(\d)(?:(s)ec(?:ond)?|(m)in(?:ute)?|(h)(?:ou)?r|(d)ay)s?`)

// days matches the days of a duration, which [time.ParseDuration] doesn't know.
var days = regexp.MustCompile(`^(\d{1,4})d`)

// Parse returns the time that a user means by a duration before now, a date, or a time of
// day.
func Parse(text string, now time.Time) (time.Time, error) {
	text = strings.ToUpper(strings.Join(strings.Fields(strings.Trim(text, "\"' \r\n\t")), " "))
	if ago, ok := ParseAgo(text); ok {
		return now.Add(-ago), nil
	}
	if clock, utc := strings.CutSuffix(text, " UTC"); utc {
		text, now = clock, now.UTC()
	}
	for _, layout := range dates {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return at, nil
		}
	}
	for _, layout := range []string{"15:04:05", "15:04"} {
		if at, err := time.ParseInLocation("2006-01-02 "+layout, now.Format("2006-01-02 ")+text, now.Location()); err == nil {
			if at.After(now) {
				at = at.AddDate(0, 0, -1) // the last time that a clock showed this
			}
			return at, nil
		}
	}
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds > 1e9 && seconds < 1e11 { // since 1970, from date +%s
		return time.UnixMicro(int64(seconds * 1e6)), nil
	}
	return time.Time{}, errors.New("must be a duration such as 10m or 2d, or a time such as 15:04 or 2006-01-02 15:04")
}

// ParseAgo parses a duration such as 1h30m, 2d or 5 minutes ago.
func ParseAgo(text string) (ago time.Duration, ok bool) {
	text = strings.ReplaceAll(strings.TrimSuffix(strings.ToLower(text), "ago"), " ", "")
	text = units.ReplaceAllString(text, "$1$2$3$4$5")
	if m := days.FindStringSubmatch(text); m != nil {
		n, err := strconv.Atoi(m[1])
		if err != nil {
			return 0, false
		}
		ago, text = time.Duration(n)*24*time.Hour, "0s"+text[len(m[0]):]
	}
	rest, err := time.ParseDuration(text)
	return ago + rest, err == nil && rest >= 0
}
