package appfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestVariablesAreReadAsByDotenv(t *testing.T) {
	for line, want := range map[string]string{
		`A="{"k":"v"}"`: `{"k":"v"}`, "A=`a b`": "a b", `A="a\tb\n"`: "a\\tb\n", `A='a\n'`: `a\n`, "A=a#b": "a",
		`A="a#b" # c`: "a#b", "\ufeffexport A = a b ": "a b", "A: a": "a", "A='1\r\n2'": "1\n2", `A="a\"b"`: `a\"b`, "A=": "",
		`A="open`: `"open`, "A=$B": "$B",
	} {
		got, skipped, err := ScanEnv("vars", []byte(line+"\n# comment\nnonsense\nB=b"))
		if err != nil || len(got) != 2 || got["A"] != want || got["B"] != "b" || len(skipped) != 1 {
			t.Errorf("%q: %q, skipped %v, %v", line, got, skipped, err)
		}
	}
}

func TestOtherTextInAnEnvFileIsRefusedWithoutAQuotation(t *testing.T) {
	_, err := ParseEnv("f", []byte("# note\r\n\r\nA='1\n2'\nKEY=a\nhunter2"))
	if got := fmt.Sprint(err); !strings.HasPrefix(got, "f:6:1") || strings.Contains(got, "hunter2") {
		t.Errorf("got %s", got)
	}
}

func FuzzScanEnv(f *testing.F) {
	f.Add("A='b\n\\'c' #d\nE: `")
	f.Fuzz(func(t *testing.T, text string) {
		all, _, _ := ScanEnv("vars", []byte(text))
		for name, value := range all {
			if name == "" || len(value) > len(text) {
				t.Errorf("got %q", all)
			}
		}
	})
}
