package web

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
)

func TestEachEventOfTheManualHasASentence(t *testing.T) {
	manual, err := os.ReadFile("../docs/reference/events.md")
	if err != nil {
		t.Fatal(err)
	}
	types := 0
	for _, row := range regexp.MustCompile(`(?m)^\| (.\w+\.\w+.[^|]*)\|.*\|(.*)\|$`).FindAllStringSubmatch(string(manual), -1) {
		quoted, words := regexp.MustCompile("`([\\w.]+)`"), ""
		for _, name := range quoted.FindAllStringSubmatch(row[1], -1) {
			types++
			if sentences[name[1]] == "" {
				t.Errorf("%s has no sentence", name[1])
			}
			words += sentences[name[1]]
		}
		for _, detail := range quoted.FindAllStringSubmatch(row[2], -1) {
			if !strings.Contains(words, "{"+detail[1]+"}") && detail[1] != "subject" {
				t.Errorf("%s leaves out %s", row[1], detail[1])
			}
		}
	}
	if types != len(sentences) {
		t.Errorf("the manual has %d types, and there are %d sentences", types, len(sentences))
	}
}

func TestEventsReadAsSentences(t *testing.T) {
	details := map[string]string{"error": "<b>{backoff}", "backoff": "1s", "new": "x"}
	e := happening{Event: api.Event{Type: "instance.crashed", Details: details}}
	var html strings.Builder
	if err := sentenceOf(e).Render(&html); err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`<[^>]*>`).ReplaceAllString(html.String(), "")
	if got != "crashed, and restarts in 1s: &lt;b&gt;{backoff} new=x" {
		t.Error(got)
	}
}
