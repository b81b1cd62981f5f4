package output

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Size formats a size in the largest unit that fits, with at most one decimal.
func Size(n uint64) string {
	for _, u := range []struct {
		suffix string
		bytes  uint64
	}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= u.bytes {
			return strings.TrimSuffix(strconv.FormatFloat(float64(n)/float64(u.bytes), 'f', 1, 64), ".0") + u.suffix
		}
	}
	return strconv.FormatUint(n, 10) + "B"
}

// Rate formats a rate per second to about three digits.
func Rate(perSecond float64) string {
	digits := 2
	switch {
	case perSecond == 0 || perSecond >= 99.95:
		digits = 0
	case perSecond >= 9.995:
		digits = 1
	}
	return strconv.FormatFloat(perSecond, 'f', digits, 64)
}

// Seconds formats a short duration to two digits. It returns an empty string for nil.
func Seconds(seconds *float64) string {
	if seconds == nil {
		return ""
	}
	d := time.Duration(*seconds * float64(time.Second))
	unit := time.Nanosecond
	for d >= 100*unit {
		unit *= 10
	}
	return d.Round(unit).String()
}

// Age formats the time since t in at most two units.
func Age(t *time.Time, now time.Time) string {
	if t == nil {
		return ""
	}
	return Lasted(now.Sub(*t))
}

// Lasted formats a duration in at most two units.
func Lasted(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	default:
		return fmt.Sprintf("%dd%dh", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
	}
}

// Moment formats a time in the local time zone.
func Moment(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04:05.000 -0700")
}

// ToSecond formats a time in the local time zone.
func ToSecond(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04:05 -0700")
}

// Count formats a number with a noun, such as "1 key" or "2 keys".
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Pairs formats a map as sorted K=V pairs.
func Pairs(m map[string]string) string {
	all := make([]string, 0, len(m))
	for k, v := range m {
		all = append(all, k+"="+v)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// Quoted formats the arguments of a guest.
func Quoted(args []string) string {
	words := make([]string, 0, len(args))
	for _, arg := range args {
		words = append(words, fmt.Sprintf("%q", arg))
	}
	return strings.Join(words, " ")
}
