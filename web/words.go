package web

import (
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/api"
)

func size(bytes uint64) string { return humanize.IBytes(bytes) }

func millicores(n uint32) string { return cores(float64(n) / 1000) }

// cores formats a number of CPU cores.
func cores(n float64) string { return strconv.FormatFloat(n, 'f', 2, 64) }

// computed formats a CPU time or timeout.
func computed(seconds float64) string {
	if seconds < 60 {
		return strconv.FormatFloat(seconds, 'f', 1, 64) + " s"
	}
	return time.Duration(seconds * float64(time.Second)).Round(time.Second).String()
}

// age formats a duration in its largest unit.
func age(d time.Duration) string {
	d = max(d, 0) // the clock of another node may be ahead
	for _, unit := range []struct {
		length time.Duration
		letter string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if d >= unit.length {
			return strconv.Itoa(int(d/unit.length)) + unit.letter
		}
	}
	return strconv.Itoa(int(d/time.Second)) + "s"
}

// plain makes text from guests and users safe to show. It replaces control characters, including
// those that change the direction of text, by visible ones, and invalid UTF-8 by U+FFFD.
func plain(words string) string {
	if !strings.ContainsFunc(words, obeyed) && strings.ToValidUTF8(words, "") == words {
		return words
	}
	var out strings.Builder
	for _, r := range strings.ToValidUTF8(words, "\uFFFD") {
		switch {
		case !obeyed(r):
			out.WriteRune(r)
		case r < 0x20:
			out.WriteRune(0x2400 + r) // its symbol in the Control Pictures block
		case r == 0x7f:
			out.WriteRune(0x2421)
		default:
			fmt.Fprintf(&out, "\\u%04x", r)
		}
	}
	return out.String()
}

// obeyed reports whether a terminal or browser would interpret a character instead of showing it.
func obeyed(r rune) bool {
	return r != '\t' && (unicode.IsControl(r) || unicode.In(r, unicode.Cf) && r != '\u200d' || r == '\u2028' || r == '\u2029')
}

// pairs returns the entries of a map as key=value, sorted by key.
func pairs(m map[string]string) []string {
	all := make([]string, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		all = append(all, k+"="+m[k])
	}
	return all
}

// short returns the first 12 characters of an ID or hash.
func short(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), 12)]
}

// count formats a number with thousands separators.
func count[N int | uint32 | uint64](n N) string {
	return humanize.BigComma(new(big.Int).SetUint64(uint64(max(n, 0))))
}

// restartPolicy describes a restart policy.
func restartPolicy(p api.RestartPolicy) string {
	words := strings.ReplaceAll(p.PolicyType, "_", "-")
	if p.PolicyType == "never" || p.PolicyType == "on_schedule" || p.PolicyType == "on_demand" {
		return words
	}
	if p.MaxRetries > 0 {
		words += fmt.Sprintf(", up to %d retries", p.MaxRetries)
	}
	return words + ", backoff from " + brief(p.BackoffSeconds) + " s"
}

// rate formats a number of events per second.
func rate(perSecond float64) string {
	switch {
	case perSecond == 0:
		return "none in the last minute"
	case perSecond*60 < 0.1: // what is left of a request that is about to leave the last minute
		return "<0.1/min"
	case perSecond < 1:
		return brief(perSecond*60) + "/min"
	}
	return brief(perSecond) + "/s"
}

// took formats the duration of a call.
func took(seconds *float64) string {
	if seconds == nil {
		return "–"
	}
	switch s := *seconds; {
	case s < 1e-3:
		return brief(s*1e6) + " µs"
	case s < 1:
		return brief(s*1e3) + " ms"
	default:
		return brief(s) + " s"
	}
}

// share is the used part of a limit.
type share struct {
	Known bool
	of    float64
}

// Percent returns the width of the gauge.
func (s share) Percent() string { return strconv.FormatFloat(100*min(s.of, 1), 'f', 1, 64) }

// Level returns "warn" from 90% and "bad" from 98%.
func (s share) Level() string {
	switch {
	case s.of >= 0.98:
		return "bad"
	case s.of >= nearlyFull:
		return "warn"
	}
	return ""
}

const nearlyFull = 0.9

// shareOf returns the used part of a whole. It is unknown if the whole is 0.
func shareOf[N uint32 | uint64 | float64](used, whole N) share {
	if whole <= 0 {
		return share{}
	}
	return share{true, float64(used) / float64(whole)}
}
