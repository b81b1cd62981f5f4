package problem

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestManualHasTheKindsAndTheirLevels(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/built-in-alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	times := map[time.Duration]string{
		0: "at once", secondCheck: "5 s", 15 * time.Second: "15 s", time.Minute: "1 min", time.Hour: "1 h",
	}
	var got, want []string
	kind := ""
	rows := regexp.MustCompile(`(?m)^\|(?: .(\w+).)? \| (critical|warning) \|.*\| ([^|;]+)`)
	for _, row := range rows.FindAllStringSubmatch(string(manual), -1) {
		if row[1] != "" {
			kind = row[1]
			got = append(got, kind+" after "+strings.TrimSpace(row[3]))
		}
		got = append(got, kind+" is "+row[2])
	}
	for _, k := range Kinds {
		want = append(want, k.Name+" after "+times[ToldAfter(k.Name)])
		for _, level := range k.Levels {
			want = append(want, k.Name+" is "+level)
		}
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("the manual has\n%q\nand the table\n%q", got, want)
	}
}

func TestProblemsHaveOnlyTheLevelsOfTheirKind(t *testing.T) {
	call := regexp.MustCompile(`\.Add(?:Texts)?\((?:problem\.)?(Critical|Warning), (?:problem\.)?(\w+)`)
	found := 0
	for _, pattern := range []string{"../*.go", "../*/*.go", "../../node/*.go", "../../operator/*.go", "../../operator/*/*.go"} {
		files, _ := filepath.Glob(pattern) // it is valid
		for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			source, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range call.FindAllStringSubmatch(string(source), -1) {
				found++
				if n := Rank(strings.ToLower(m[2])); n < 0 || !slices.Contains(Kinds[n].Levels, strings.ToLower(m[1])) {
					t.Errorf("%s: Kinds lacks %s", name, m[0])
				}
			}
		}
	}
	if found < len(Kinds) {
		t.Errorf("found only %d calls", found)
	}
}
