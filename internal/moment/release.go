package moment

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Past is the time to which data is restored, as a user has written it.
type Past struct {
	// Text is for [Parse]. It is empty for the time before a release.
	Text    string
	Release uint32
	App     string // "" for the app that has the data
}

var beforeRelease = regexp.MustCompile(`(?i)^before[ -]release[ -]?#?(\d{1,9})(?: of (\S+))?$`)

// ParsePast accepts what [Parse] does, and "before release 12" with an optional "of APP".
func ParsePast(text string) (Past, error) {
	text = strings.Join(strings.Fields(strings.Trim(text, "\"' \r\n\t")), " ")
	if m := beforeRelease.FindStringSubmatch(text); m != nil {
		if number, err := strconv.ParseUint(m[1], 10, 32); err == nil && number > 0 {
			return Past{Release: uint32(number), App: m[2]}, nil
		}
	}
	if _, err := Parse(text, time.Now()); err != nil {
		return Past{}, errors.New(`must be a duration such as 5m or 2d, a time such as 15:04 or 2006-01-02T15:04:05Z, ` +
			`or "before release 12"`)
	}
	return Past{Text: text}, nil
}

// Exactly returns a time to the microsecond, in a form that [Parse] accepts.
func Exactly(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000000Z") }
