package listeners

import (
	"strings"
	"testing"
	"time"
)

func parseAll(t *testing.T, words string) (all []Listener) {
	t.Helper()
	for word := range strings.FieldsSeq(words) {
		all = append(all, Parse(word))
		if got := Parse(word).String(); got != word {
			t.Errorf("%s becomes %s", word, got)
		}
	}
	return all
}

func TestListenerForVisitorsIsChosen(t *testing.T) {
	const brief, long = 50 * time.Millisecond, 5 * time.Second
	for _, c := range []struct {
		port, open, want string
		waits            time.Duration
		doubt            string
	}{
		{"", ":8080", "8080", 0, ""},
		{"", ":3000 l:9090 :8080", "8080", 0, ""},
		{"", "l:9090 :3000", "3000", brief, ""},
		{"", "l:3000 :3000", "3000", brief, ""},
		{"", "a:32769 la:/admin.sock :3000", "3000", brief, ""},
		{"", "l:9090 l:8080", "8080", brief, ""},
		{"", "l:3000", "3000", long, ""},
		{"", "la:32769 l:3000", "3000", long, ""},
		{"", ":6060 l:3000", "3000", long, ""},
		{"", ":6060", "", 0, ""},
		{"6060", ":3000 :6060", "6060", 0, ""},
		{"3000", ":9464 :8080 l:3000", "3000", 0, ""},
		{"", ":3001 l:9090 :3000", "3001", brief, "3001 and 3000"},
		{"81", ":8080 :3000", "8080", brief, "8080 and 3000"},
		{"", "l:9090 l:3000", "9090", long, "9090 and 3000"},
		{"", "l:8080 :3000", "8080", brief, "8080 and 3000"},
		{"", "l:9090 a:32769", "9090", long, "9090 and 32769"},
	} {
		got, _ := (&Chooser{Port: c.port, Ignored: ProfilerPort}).Choose(parseAll(t, c.open))
		if got.Port != c.want || got.Timers != c.waits || (got.Doubt == nil) != (c.doubt == "") ||
			got.Doubt != nil && !strings.Contains(got.Doubt.Error(), "ports "+c.doubt+",") {
			t.Errorf("%+v: got %s, %v, %v", c, got.Port, got.Patience, got.Doubt)
		}
	}
}

func TestOnlyABetterOrANewListenerTakesOver(t *testing.T) {
	for name, steps := range map[string][][2]string{
		"shutdown":      {{"l:9090 :9464 :8080", "8080"}, {"l:9090 :9464", ""}, {"l:9090 :9464 :8080", "8080"}},
		"late public":   {{"l:9090", "9090"}, {"l:9090 :3000", "3000"}, {"l:9090", ""}},
		"late equal":    {{":3000", "3000"}, {":9464 :3000", "3000"}},
		"passed equal":  {{":3000", "3000"}, {":3000 :9464", "3000"}, {":9464", ""}, {"", ""}, {":9464", "9464"}},
		"moved":         {{":3000", "3000"}, {"", ""}, {"l:9090", ""}, {"l:9090 :4000", "4000"}},
		"probe of port": {{"l:3000", "3000"}, {"l:3000 a:32769", "3000"}, {"l:3000", "3000"}},
	} {
		var c Chooser
		for n, step := range steps {
			if got, _ := c.Serve(parseAll(t, step[0])); got.Port != step[1] {
				t.Errorf("%s, step %d: got %q, want %q", name, n+1, got.Port, step[1])
			}
		}
	}
}
