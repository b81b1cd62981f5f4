//go:build all

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestUpdatesOnANearlyFullNode(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1, "--max-instances", "4").Any()
	n.Run("--name", "web", "--http", "/", "--count", "3", "--memory", "16MiB", "--env", "UNTIL=0",
		guest.C(t, filepath.Join("testdata", "later.c")))
	clients := visit(t, "/", []*rig.Node{n})
	defer clients.end()
	// update runs the command with variables of run, and checks all instances afterwards.
	update := func(t *testing.T, count int, mib uint64, flags ...string) string {
		t.Helper()
		cmd := n.Command(t.Context(), append(append([]string{"update"}, flags...), "web")...)
		cmd.Env = append(cmd.Environ(), "WASMATRIX_MEMORY=48MiB", "WASMATRIX_COUNT=1", "WASMATRIX_CPU=100", "WASMATRIX_NAME=other",
			"WASMATRIX_SCHEDULE=@daily", "WASMATRIX_FILES=/missing")
		out, err := cmd.CombinedOutput()
		var now []api.Instance
		if n.JSON(&now, "ps"); len(now) != count {
			t.Fatalf("after update %v, %d instances run: %v\n%s", flags, len(now), err, out)
		}
		for _, i := range now {
			if i.MemoryLimitBytes != mib<<20 || i.CPUMillicores != 0 || i.Name != "web" || i.Status != "running" {
				t.Fatalf("after update %v, %+v runs: %v\n%s", flags, i, err, out)
			}
		}
		if err != nil {
			return string(out)
		}
		return ""
	}

	t.Run("with room for one, instances are replaced in turn", func(t *testing.T) {
		if failure := update(t, 3, 32, "--memory", "32MiB"); failure != "" {
			t.Error(failure)
		}
	})
	t.Run("a version that answers with status 500 is taken back", func(t *testing.T) {
		if failure := update(t, 3, 32, "--memory", "8MiB", "--env", "UNTIL=-1"); !strings.Contains(failure, "status 500") {
			t.Errorf("the update failed with %q", failure)
		}
	})
	t.Run("variables change nothing beside other flags", func(t *testing.T) {
		if failure := update(t, 3, 32, "--env", "UNTIL=1") + update(t, 4, 32, "--count", "4"); failure != "" {
			t.Error(failure)
		}
	})
	t.Run("without room, the old version stays", func(t *testing.T) {
		if failure := update(t, 4, 32, "--memory", "8MiB"); !strings.Contains(failure, "RESOURCE_EXHAUSTED") {
			t.Errorf("the update failed with %q", failure)
		}
	})
}
