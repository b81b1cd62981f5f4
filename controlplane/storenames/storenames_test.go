package storenames

import (
	"fmt"
	"testing"
)

func TestCloneGetsItsOwnNamesAndTheClassesOnlyWithObjects(t *testing.T) {
	record := Renamed(map[string]string{
		"a": "shop", "b": "shop.OLD", "c": "shopping", "object classes": "Hall@Room", "object tag": "shop.2",
	}, "shop", "copy")
	for hasObjects, want := range map[bool]string{
		false: "map[a:copy b:copy.OLD c:shopping]",
		true:  "map[a:copy b:copy.OLD c:shopping object classes:Hall@Room object tag:shop.2]",
	} {
		if got := fmt.Sprint(Inherited(record, hasObjects)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
