package fact

import (
	"strings"
	"testing"
)

// Stored objects have this database, and apps store their ids.
func TestNamesOfObjectsNeverChange(t *testing.T) {
	c := Class{App: "chat", Name: "Hall", Stored: "Room"}
	database, _ := c.Database(c.NamedID("a"))
	if id, _ := c.ID(database); database != "chat.ls7nf-iqt777kvt2condblbhie3rub.o" ||
		id != "4427fffd559e84e68c2b09d04dc681face9e6cb68e06832309da18942f621119" {
		t.Error(database, id)
	}
	if _, ok := (Class{Stored: "Other"}).Database(c.UniqueID()); ok {
		t.Error("an id is valid in another class")
	}
	c.App = strings.Repeat("a-", 15) + "a"
	if database, _ := c.Database(c.UniqueID()); len(database) != 64 || ClassPrefix(database) != c.Prefix() {
		t.Error(database)
	}
}
