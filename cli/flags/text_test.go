package flags

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cli/output"
)

func TestSizesHaveBinaryAndDecimalUnits(t *testing.T) {
	for s, want := range map[string]uint64{
		"0": 0, "65536": 65536, "12B": 12, "1KiB": 1024, "64MiB": 64 << 20, "1.5GiB": 3 << 29, ".5GiB": 1 << 29, "2TiB": 2 << 40,
		"1kB": 1000, "64MB": 64_000_000, "64M": 64_000_000, "1GB": 1_000_000_000, "64 MiB": 64 << 20, "64mib": 64 << 20,
	} {
		if got, err := ParseSize(s); err != nil || got != want {
			t.Errorf("%q: %d, %v; want %d", s, got, err, want)
		}
	}
	for _, s := range []string{
		"", "MiB", "-1", "+1", "0x10", "1e3", "inf", "NaN", "1_000", "1,5GiB", "99999999999TiB", "1.2.3M", "1KiBB",
	} {
		if got, err := ParseSize(s); err == nil {
			t.Errorf("%q is parsed as %d", s, got)
		}
	}
}

func TestFormattedSizesCanBeParsed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Uint64Max(1<<50).Draw(t, "n")
		got, err := ParseSize(output.Size(n))
		if err != nil {
			t.Fatalf("%d is formatted as %s: %v", n, output.Size(n), err)
		}
		if off := max(got, n) - min(got, n); off > n/10 {
			t.Fatalf("%d is formatted as %s, which is parsed as %d", n, output.Size(n), got)
		}
	})
}

func FuzzParseSize(f *testing.F) {
	for _, s := range []string{"64MiB", "1.5G", "0", "-1", "1e999", "..", "\x00KiB"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		n, err := ParseSize(s)
		if err != nil {
			return
		}
		if s[0] != '.' && (s[0] < '0' || s[0] > '9') {
			t.Errorf("%q is parsed as %d", s, n)
		}
	})
}

func FuzzParsePairs(f *testing.F) {
	f.Add("K=V", "A=b=c")
	f.Add("=", "")
	f.Add("K", "K=")
	f.Fuzz(func(t *testing.T, a, b string) {
		pairs, err := ParsePairs([]string{a, b})
		good := strings.Index(a, "=") > 0 && strings.Index(b, "=") > 0
		if (err == nil) != good {
			t.Fatalf("%q, %q: %v, %v", a, b, pairs, err)
		}
		if err != nil {
			return
		}
		key, value, _ := strings.Cut(b, "=")
		if pairs[key] != value || len(pairs) > 2 {
			t.Errorf("%q, %q: %v", a, b, pairs)
		}
	})
}

func TestPairsKeepWhatFollowsTheFirstEqualsSign(t *testing.T) {
	got, err := ParsePairs([]string{"A=b=c,d", "E=", "A=z"})
	if want := map[string]string{"A": "z", "E": ""}; err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
}

func TestValuesAreReadFromFiles(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"line": "s3cret\n", "lines": "a\nb\n\n", "windows": "s3cret\r\n", "bare": "s3cret",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for given, want := range map[string]string{
		"@" + dir + "/line": "s3cret", "@" + dir + "/lines": "a\nb\n", "@" + dir + "/windows": "s3cret",
		"@" + dir + "/bare": "s3cret",
		"":                  "", "plain": "plain", "a@b": "a@b", "@@": "@", "@@alice": "@alice", "@@@": "@@",
	} {
		if got, err := ReadValue(given); err != nil || got != want {
			t.Errorf("%q is %q, %v; want %q", given, got, err, want)
		}
	}
	for _, missing := range []string{"@", "@" + dir, "@" + dir + "/missing"} {
		if _, err := ReadValue(missing); err == nil || !strings.Contains(err.Error(), "write @@") {
			t.Errorf("%q: %v", missing, err)
		}
	}
}
