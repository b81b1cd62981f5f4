//go:build all

package names_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The other tests read recorded files, so their results don't depend on the installed Node.js.
//
//test:large
func TestLargeRecordedFilesAgreeWithNode(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it depends on the minor version of Node.js; run `make large`")
	}
	t.Parallel()
	node := func(args ...string) string {
		output, err := exec.CommandContext(t.Context(), "node", args...).Output()
		if err != nil {
			t.Fatalf("node %v: %v", args, err)
		}
		return string(output)
	}
	if kind := node("-p", "process.platform + parseInt(process.versions.node)"); kind != "linux20\n" && kind != "linux22\n" {
		t.Skip("the files describe Node.js 20 and 22 on Linux")
	}
	compareUses(t, node("testdata/uses.js"))
	recorded := byModule(read(t, exportsOfNode))
	for module, names := range byModule(node("testdata/exports.js")) {
		for _, name := range names {
			if !slices.Contains(recorded[module], name) {
				t.Errorf("%s lacks %s of %s: run `make node-exports`", exportsOfNode, name, module)
			}
		}
	}
}

func byModule(list string) map[string][]string {
	names := map[string][]string{}
	for line := range strings.Lines(strings.ReplaceAll(list, "()", "")) {
		fields := strings.Fields(line)
		names[fields[0]] = fields[1:]
	}
	return names
}
