package spec

import (
	"slices"
	"testing"
)

// Each flag that describes an instance must have an effect on updates.
// The command has no --name, --process, --project and --omit-dev, and a --count of its own.
func TestUpdateKnowsAllFlags(t *testing.T) {
	for _, f := range Flags() {
		name := f.Names()[0]
		if FieldsOf[name] == "" && !slices.Contains([]string{"name", "count", "process", "project", "omit-dev"}, name) {
			t.Errorf("update ignores --%s", name)
		}
	}
}
