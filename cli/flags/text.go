package flags

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// ParseSize parses a size such as 64MiB, 1.5GiB, 64MB (64,000,000 bytes) or 65536.
func ParseSize(s string) (uint64, error) {
	n, err := humanize.ParseBytes(s)
	if err != nil || strings.Contains(s, ",") { // humanize reads 1,5GiB as 15GiB
		return 0, fmt.Errorf("invalid size %q: use a format such as 64MiB, 64MB, 1.5GiB or a number of bytes", s)
	}
	return n, nil
}

// ParsePairs parses a list of K=V. The last value of a key wins.
func ParsePairs(list []string) (map[string]string, error) {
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

// ReadValue returns the value of a flag for secrets. @FILE stands for the content of a file without
// its last newline, so that the secret doesn't appear in process lists. @@ stands for @.
func ReadValue(given string) (string, error) {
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

// SplitCommas splits the items of a list at commas.
func SplitCommas(list []string) []string {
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

// Size parses the value of a size flag.
func Size(c *cli.Context, flag string) (uint64, error) {
	n, err := ParseSize(c.String(flag))
	if err != nil {
		return 0, usage.Errorf(c, "--%s: %s", flag, err)
	}
	return n, nil
}

// Pairs parses the values of a K=V flag.
func Pairs(c *cli.Context, flag string, list []string) (map[string]string, error) {
	pairs, err := ParsePairs(list)
	if err != nil {
		return nil, usage.Errorf(c, "--%s: %s", flag, err)
	}
	return pairs, nil
}
