package spec

import "testing"

// Each flag that describes an instance must have an effect on updates.
func TestUpdateKnowsAllFlags(t *testing.T) {
	for _, f := range Flags() {
		if name := f.Names()[0]; FieldsOf[name] == "" && name != "name" && name != "count" {
			t.Errorf("update ignores --%s", name)
		}
	}
}
