package view

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
)

func TestFailedRequestsCannotControlTheTerminal(t *testing.T) {
	at := time.Now()
	older := at.Add(-time.Minute)
	var out bytes.Buffer
	err := FailureTable(&out, []api.Route{
		{Failures: []api.FailedRequest{{Time: &older, Method: "GET", Path: "/old", Status: 500}}},
		{Failures: []api.FailedRequest{{Time: &at, Method: "X\x1b[2J", Path: "/new\r\n\u009b2J", Status: 502, Reason: "bell\a"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.Trim(out.String(), "\n"), "\n")
	if len(lines) != 3 || !strings.Contains(lines[1], "/new") || !strings.Contains(lines[2], "/old") {
		t.Errorf("the table is not sorted by time:\n%s", &out)
	}
	if strings.ContainsAny(out.String(), "\x1b\r\a\u009b") {
		t.Errorf("the table has control characters: %q", &out)
	}
}

func TestMissingFailuresAreExplained(t *testing.T) {
	var out bytes.Buffer
	if err := FailureTable(&out, []api.Route{{}}); err != nil || !strings.Contains(out.String(), "No failed requests.") {
		t.Errorf("%q, %v", &out, err)
	}
}
