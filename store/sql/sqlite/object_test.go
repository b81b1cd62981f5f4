package sqlite

import (
	"testing"
)

func TestObjectsMayDoLessThanTheirNode(t *testing.T) {
	c, err := Open(t.Context(), emptySource{}, t.TempDir(), NewBudget(NewCores(1)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for text, forObjects := range map[string]bool{
		"CREATE TABLE t(v)": true, "CREATE TABLE _cf_KV(v)": false, "PRAGMA user_version = 1": false, "COMMIT": false,
	} {
		for _, asObject := range []bool{true, false} {
			c.AsObject(asObject)
			s, _, err := c.Prepare(t.Context(), text)
			if (err == nil) != (forObjects || !asObject) {
				t.Errorf("%s, as an object: %t: got %v", text, asObject, err)
			}
			if s != nil {
				s.Close()
			}
		}
	}
}
