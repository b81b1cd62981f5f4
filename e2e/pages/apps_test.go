//go:build all && linux

package pages

import (
	"strings"
	"testing"
	"time"
)

const firstAppPage = "docs/reference/apps.md"

// firstApp checks what the first section of docs/reference/apps.md promises: it has at most ten
// commands, the first answer comes within a minute, and no request fails from then on.
type firstApp struct {
	client   *shell
	began    time.Time
	commands int
	loaded   bool
}

// followed is called after each command of the page.
func (f *firstApp) followed(t *testing.T, s step) {
	t.Helper()
	answers := f.client.scratch + "/answers"
	run := func(command string) string {
		output, err := f.client.run(command)
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, output)
		}
		return output
	}
	switch first := s.section == "An example"; {
	case first && f.commands == 10:
		t.Error("the first app takes more than ten commands")
	case first && strings.HasPrefix(s.command, "curl "):
		if took := time.Since(f.began); took > time.Minute {
			t.Errorf("the first answer came after %s", took)
		}
		run("while [ ! -e " + answers + ".end ]; do curl -sS -H 'X-Key: open-sesame' 'http://10.0.0.[5-7]:8080/api'; done >" +
			answers + " 2>&1 & load=$!")
		f.loaded = true
	case strings.Contains(s.command, "=Welcome"):
		run("tail -n +1 -f " + answers + " | grep -q Welcome")
	case !first && f.loaded:
		f.loaded = false
		run("touch " + answers + ".end; wait $load")
		if got := run("sort -u " + answers); got != "Hello, world\nWelcome, world\n" {
			t.Errorf("during the update and the rollback, clients got:\n%s", got)
		}
	}
	f.commands++
}
