package cli

import (
	"regexp"
	"strings"
	"testing"
)

// The last group takes whatever no other group names, so a new command or flag would end up there.
func TestHelpGroupsCommandsAndFlags(t *testing.T) {
	const common = "--addr --token --output --correlation-id --timeout --help"
	entry := regexp.MustCompile(`(?m)^   ([\w-]+)`)
	for line, want := range map[string]struct{ first, last, rest string }{
		"--help":       {"init", "Other", "completion man version licenses help"},
		"run --help":   {"--name", "General", common},
		"help update":  {"--count", "General", common},
		"dev --help":   {"--nodes", "General", "--help"},
		"agent --help": {"--config", "General", "--help"},
	} {
		var out strings.Builder
		Main(strings.Fields("wasmatrix "+line), &out, &out, Build{})
		if !regexp.MustCompile(`(COMMANDS|OPTIONS):\n \w.*:\n   ` + want.first + " ").MatchString(out.String()) {
			t.Errorf("%s doesn't begin with %s:\n%s", line, want.first, &out)
		}
		_, last, _ := strings.Cut(out.String(), "\n "+want.last+":\n")
		last, _, _ = strings.Cut(last, "\n\n")
		if got := strings.Join(strings.Fields(strings.Join(entry.FindAllString(last, -1), "")), " "); got != want.rest {
			t.Errorf("%s has %q in its last group, want %q; see help.go", line, got, want.rest)
		}
	}
}
