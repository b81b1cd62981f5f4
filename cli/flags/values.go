package flags

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
)

// Value is the value of a flag that isn't plain text. The command line, environment variables and
// configuration files read it alike.
type Value[T any] struct {
	value T
	parse func(text string) (T, error)
}

// String implements [flag.Value]. Getters of the library, such as Int, parse this text.
func (p *Value[T]) String() string { return fmt.Sprint(p.value) }

// Get implements [flag.Getter].
func (p *Value[T]) Get() any { return p.value }

// Set implements [flag.Value].
func (p *Value[T]) Set(text string) error {
	value, err := p.parse(unquoted(text))
	if err == nil {
		p.value = value
	}
	return err
}

// check returns the error of Set, but changes nothing.
func (p *Value[T]) check(text string) error {
	_, err := p.parse(unquoted(text))
	return err
}

// unquoted removes what surrounds a value in files: white space, a byte order mark, and quotes,
// which some programs pass on from files with environment variables.
func unquoted(text string) string {
	text = strings.Trim(strings.TrimSpace(text), "\ufeff")
	for _, quote := range []string{`"`, "'"} {
		if inner, ok := strings.CutPrefix(text, quote); ok && strings.HasSuffix(inner, quote) {
			return strings.TrimSpace(strings.TrimSuffix(inner, quote))
		}
	}
	return strings.TrimSpace(text)
}

// Readable returns a value for a flag in the form that commands expect, such as true for yes. The
// error says what to write instead.
func Readable(f cli.Flag, text string) (string, error) {
	switch f := f.(type) {
	case *cli.GenericFlag:
		return text, f.Value.(interface{ check(text string) error }).check(text)
	case *cli.BoolFlag:
		return Boolean(text)
	}
	few := ChoicesOf(f)
	if few == nil {
		return text, nil
	}
	words := strings.Split(text, ",") // --status takes several
	for n, word := range words {
		word = strings.ReplaceAll(strings.TrimSpace(word), "_", "-") // as in JSON
		if i := slices.IndexFunc(few, func(one string) bool { return strings.EqualFold(one, word) }); i >= 0 {
			words[n] = few[i]
		}
	}
	return strings.Join(words, ","), nil
}

// Boolean converts the words that people use for true and false.
func Boolean(word string) (string, error) {
	switch strings.ToLower(unquoted(word)) {
	case "true", "yes", "on", "1", "t", "y":
		return "true", nil
	case "false", "no", "off", "0", "f", "n":
		return "false", nil
	}
	return "", errors.New("must be true or false")
}

// Whole returns the value of a flag for whole numbers.
func Whole(fallback int) *Value[int] {
	return &Value[int]{fallback, func(text string) (int, error) {
		n, err := strconv.ParseInt(withoutExponent(text), 0, strconv.IntSize)
		return int(n), checkNumber(text, n, err)
	}}
}

// Natural returns the value of a flag for whole numbers that are 0 by default and never negative.
func Natural() *Value[uint64] {
	return &Value[uint64]{0, func(text string) (uint64, error) {
		n, err := strconv.ParseUint(withoutExponent(text), 0, 64)
		return n, checkNumber(text, n, err)
	}}
}

// withoutExponent returns 5000000000 for 5e9, and other texts unchanged.
func withoutExponent(text string) string {
	digits, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	zeros, err := strconv.ParseUint(exponent, 10, 5)
	if err != nil || digits == "" || strings.Trim(digits, "0123456789") != "" {
		return text
	}
	return digits + strings.Repeat("0", int(zeros))
}

// checkNumber returns an error if a number can't be read, or was read as an octal one although
// people mean a decimal one.
func checkNumber(text string, read any, err error) error {
	digits := strings.TrimLeft(text, "0")
	if digits != text && digits != "" && strings.Trim(digits, "0123456789") == "" && digits != fmt.Sprint(read) {
		return fmt.Errorf("must not start with a zero, which marks octal numbers; write %s", digits)
	}
	if err != nil {
		return errors.New("must be a whole number such as 3")
	}
	return nil
}

// Millicores returns the value of a flag for thousandths of a core. A number with a decimal point
// counts cores, as in Docker, and 500m is the same as 500, as in Kubernetes.
func Millicores() *Value[uint64] {
	return &Value[uint64]{0, func(text string) (uint64, error) {
		if strings.Contains(text, ".") {
			cores, err := strconv.ParseFloat(text, 64)
			if n := math.Round(cores * 1000); err == nil && n >= 0 && n <= 1<<32 && (n > 0 || cores == 0) {
				return uint64(n), nil
			}
		} else if n, err := strconv.ParseUint(strings.TrimSuffix(text, "m"), 0, 64); checkNumber(text, n, err) == nil {
			return n, nil
		}
		return 0, errors.New("must be a number of thousandths of a core such as 500, or of cores such as 0.5")
	}}
}

// Factor returns the value of a flag for numbers that may have decimals.
func Factor(fallback float64) *Value[float64] {
	return &Value[float64]{fallback, func(text string) (float64, error) {
		n, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return 0, errors.New("must be a number such as 1.5")
		}
		return n, nil
	}}
}

// Duration returns the value of a flag for durations.
func Duration(fallback time.Duration) *Value[time.Duration] {
	return &Value[time.Duration]{fallback, parseDuration}
}

// longUnits are those that [time.ParseDuration] lacks, with their hours.
var longUnits = map[string]float64{"d": 24, "w": 7 * 24}

var longPart = regexp.MustCompile(`([0-9.]+)([dw])`)

// parseDuration parses a duration such as 30s, 1h30m or 1d. Without a unit, it counts seconds.
func parseDuration(text string) (time.Duration, error) {
	text = strings.ToLower(strings.Join(strings.Fields(text), ""))
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		text += "s"
	}
	text = longPart.ReplaceAllStringFunc(text, func(part string) string {
		unit := part[len(part)-1:]
		n, err := strconv.ParseFloat(strings.TrimSuffix(part, unit), 64)
		if err != nil {
			return part
		}
		return strconv.FormatFloat(n*longUnits[unit], 'f', -1, 64) + "h"
	})
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, errors.New("must be a duration such as 30s, 5m or 1d")
	}
	return d, nil
}

// Choices lists the values of flags that accept only a few.
var Choices = map[string][]string{
	"output":         {"table", "json"},
	"decimal":        {"point", "comma"},
	"restart":        {"never", "always", "on-failure"},
	"on-partition":   {"keep", "stop"},
	"log-level":      {"debug", "info", "warn", "error"},
	"level":          {"debug", "info", "warn", "error"},
	"format":         {"webhook", "slack", "discord", "ntfy", "heartbeat"},
	"log-format":     {"text", "json"},
	"gossip-profile": {"lan", "local"},
	"ingress-log":    {"off", "common", "json"},
	"template":       {"go", "js", "rust", "python", "static"},
	"status":         api.Statuses(),
	"sort":           api.Sorts(),
}
