package knownfailures

import (
	"strings"
	"testing"
)

const example = `# A comment.

missing: No extensions,
of any kind.
    TestLoad* "opens a \"file\" *"
    TestVec

result: Rows come late.
	!TestEndless TestLoadSlowly`

func TestFindGivesTheKindAndTheReason(t *testing.T) {
	list, err := Parse(example)
	if err != nil {
		t.Fatal(err)
	}
	const noExtensions = "No extensions, of any kind."
	for test, want := range map[string]Entry{
		"TestVec":             {"TestVec", Missing, noExtensions, false},
		"TestLoadTwice":       {"TestLoad*", Missing, noExtensions, false},
		`opens a "file" once`: {`opens a "file" *`, Missing, noExtensions, false},
		"TestLoadSlowly":      {"TestLoadSlowly", Result, "Rows come late.", false},
		"TestEndless":         {"TestEndless", Result, "Rows come late.", true},
		"TestVector":          {},
		"extensions,":         {},
	} {
		got, listed := list.Find(test)
		if got != want || listed != (want != Entry{}) {
			t.Errorf("%s: got %+v and %t, want %+v", test, got, listed, want)
		}
		if list.Check(test, listed) != nil || list.Check(test, !listed) == nil {
			t.Errorf("%s: Check must accept a failure if, and only if, the test is listed", test)
		}
	}
}

func TestMalformedParagraphsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"text: Fine.\n  A\n\nNo kind.\n  B\n":  "line 5: it begins with \"No kind.\"",
		"wrong: Another kind.\n  A":            "begin it with missing:",
		"text: \n  A":                          "and a reason",
		"  A":                                  "begin it with missing:",
		"text: No tests.":                      "names no tests",
		"text: One.\n  A\nresult: Two.\n  B":   "follows the names",
		"text: One.\n  A\n\nresult: Two.\n !A": "A is listed twice",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
