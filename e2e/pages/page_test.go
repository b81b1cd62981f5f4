//go:build all

package pages

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFollowFailsWhereAPageAndItsTestDiffer(t *testing.T) {
	page := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(page, []byte("## Start\n\n```console\n$ deploy\nRelease … runs.\n```\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ before, output, want string }{
		{"Start: deploy", "Release 1 runs.\n", "<nil>"},
		{"Start: deploy", "Release 1 failed.\n", `line 4: the output of deploy lacks "Release … runs."`},
		{"Start: undo", "Release 1 runs.\n", `lacks the commands ["Start: undo"]`},
	} {
		err := Follow(page, map[string]func(){c.before: func() {}}, func(Command) string { return c.output })
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
