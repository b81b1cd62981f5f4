package appfile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

// This file has what the packages share that translate the files of other tools.

// Report collects the mistakes of a file. The zero value has none.
type Report struct{ Problems Problems }

// Reject notes a mistake, unless the report has it already or is full.
func (r *Report) Reject(at Place, format string, args ...any) {
	problem := Problem{Place: at, Message: fmt.Sprintf(format, args...)}
	if len(r.Problems) < MaxProblems && !slices.Contains(r.Problems, problem) {
		r.Problems = append(r.Problems, problem)
	}
}

// Err returns the mistakes in the order of the file, or nil.
func (r *Report) Err() error {
	if len(r.Problems) == 0 {
		return nil
	}
	slices.SortStableFunc(r.Problems, func(a, b Problem) int { return a.Place.Line - b.Place.Line })
	return r.Problems
}

// Add adds words to a setting. The setting has the place of its first words.
func (c *Component) Add(setting string, at Place, words ...string) {
	n := slices.IndexFunc(c.Values, func(v Value) bool { return v.Setting == setting })
	if n < 0 {
		n, c.Values = len(c.Values), append(c.Values, Value{Setting: setting, Place: at})
	}
	c.Values[n].Words = append(c.Values[n].Words, words...)
}

// AddDefault adds a single value that the file doesn't state.
func (c *Component) AddDefault(setting string, at Place, word string) {
	c.Values = append(c.Values, Value{Setting: setting, Words: []string{word}, Place: at, Default: true})
}

// Apply is like Add, but a single value replaces an earlier one.
func (c *Component) Apply(v Value, all []Setting) {
	if slices.ContainsFunc(all, func(s Setting) bool { return s.Name == v.Setting && s.Kind == Single }) {
		c.Values = slices.DeleteFunc(c.Values, func(old Value) bool { return old.Setting == v.Setting })
	}
	c.Add(v.Setting, v.Place, v.Words...)
}

var notInName = regexp.MustCompile(`[^\w-]+`)

// FitName returns a name that an app or a component can have. A name that has to change gets a
// hash, so that two apps don't end up with the same data.
func FitName(name string) string {
	if fact.ValidateAppName(name) == nil {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return strings.TrimLeft(fmt.Sprintf("%.24s-%x", strings.Trim(notInName.ReplaceAllString(name, "-"), "-_"), sum[:3]), "-")
}

// cronNumber matches a number, or a step with its slash.
var cronNumber = regexp.MustCompile(`/?\d+`)

// FromSunday renumbers the weekdays of a cron expression, so that Sunday is 0 instead of 1.
func FromSunday(field string) (_ string, err error) {
	field = cronNumber.ReplaceAllStringFunc(field, func(text string) string {
		if text[0] == '/' {
			return text
		}
		day, _ := strconv.Atoi(text)
		if day < 1 || day > 7 {
			err = errors.New("the weekdays count from 1 for Sunday to 7; names such as MON-FRI work, too")
		}
		return strconv.Itoa(day - 1)
	})
	return field, err
}
