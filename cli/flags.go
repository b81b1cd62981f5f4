package cli

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// envName returns the environment variable of a flag.
func envName(flag string) string {
	return "WASMATRIX_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func env(flag string) []string { return []string{envName(flag)} }

// ignoreVariable keeps the library from reading the variable of a flag. The environment stays as it
// is, because app files and their build commands read it, too.
func ignoreVariable(f cli.Flag) {
	if f, ok := f.(cli.DocGenerationFlag); ok {
		clear(f.GetEnvVars())
	}
}

// parseSize parses a size such as 64MiB, 1.5GiB, 64MB (64,000,000 bytes) or 65536.
func parseSize(s string) (uint64, error) {
	n, err := humanize.ParseBytes(s)
	if err != nil || strings.Contains(s, ",") { // humanize reads 1,5GiB as 15GiB
		return 0, fmt.Errorf("invalid size %q: use a format such as 64MiB, 64MB, 1.5GiB or a number of bytes", s)
	}
	return n, nil
}

// formatSize formats a size in the largest unit that fits, with at most one decimal.
func formatSize(n uint64) string {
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

// formatRate formats a rate per second to about three digits.
func formatRate(perSecond float64) string {
	digits := 2
	switch {
	case perSecond == 0 || perSecond >= 99.95:
		digits = 0
	case perSecond >= 9.995:
		digits = 1
	}
	return strconv.FormatFloat(perSecond, 'f', digits, 64)
}

// formatSeconds formats a short duration to two digits. It returns an empty string for nil.
func formatSeconds(seconds *float64) string {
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

// parsePairs parses a list of K=V. The last value of a key wins.
func parsePairs(list []string) (map[string]string, error) {
	pairs := make(map[string]string, len(list))
	for _, item := range list {
		key, value, ok := strings.Cut(item, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("%q must have the form K=V", item)
		}
		pairs[key] = value
	}
	return pairs, nil
}

// readValue returns the value of a flag for secrets. @FILE stands for the content of a file without
// its last newline, so that the secret doesn't appear in process lists. @@ stands for @.
func readValue(given string) (string, error) {
	value, special := strings.CutPrefix(given, "@")
	if !special || strings.HasPrefix(value, "@") {
		return value, nil
	}
	raw, err := textfile.Read(value)
	if err != nil {
		return "", fmt.Errorf("%q is the content of a file: %w; if the value itself begins with @, write @@", given, err)
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(raw), "\n"), "\r"), nil
}

// splitCommas splits the items of a list at commas.
func splitCommas(list []string) []string {
	var items []string
	for _, item := range list {
		for part := range strings.SplitSeq(item, ",") {
			if part = strings.TrimSpace(part); part != "" {
				items = append(items, part)
			}
		}
	}
	return items
}

// sizeOf parses the value of a size flag.
func sizeOf(c *cli.Context, flag string) (uint64, error) {
	n, err := parseSize(c.String(flag))
	if err != nil {
		return 0, usagef(c, "--%s: %s", flag, err)
	}
	return n, nil
}

// pairsOf parses the values of a K=V flag.
func pairsOf(c *cli.Context, flag string, list []string) (map[string]string, error) {
	pairs, err := parsePairs(list)
	if err != nil {
		return nil, usagef(c, "--%s: %s", flag, err)
	}
	return pairs, nil
}
