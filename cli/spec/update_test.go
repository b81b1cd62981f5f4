package spec

import "testing"

// Each flag that describes an instance must have an effect on updates.
// The command has no --name, --process and --project, and a --count of its own.
func TestUpdateKnowsAllFlags(t *testing.T) {
	for _, f := range Flags() {
		if name := f.Names()[0]; FieldsOf[name] == "" && name != "name" && name != "count" && name != "process" && name != "project" {
			t.Errorf("update ignores --%s", name)
		}
	}
}
