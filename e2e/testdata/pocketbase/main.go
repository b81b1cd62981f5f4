// Pocketbase embeds PocketBase, with an admin, a collection of notes and a hook in Go.
package main

import (
	"log"
	"strings"

	"github.com/pocketbase/pocketbase"
	"github.com/pocketbase/pocketbase/core"
	"github.com/pocketbase/pocketbase/migrations"
)

func main() {
	migrations.Register(createNotes, nil, "1_notes.go")
	migrations.Register(createAdmin, nil, "2_admin.go")
	app := pocketbase.New()
	app.OnRecordCreate("notes").BindFunc(func(e *core.RecordEvent) error {
		e.Record.Set("title", strings.ToUpper(e.Record.GetString("title")))
		return e.Next()
	})
	if err := app.Start(); err != nil {
		log.Fatal(err)
	}
}

func createNotes(app core.App) error {
	notes := core.NewBaseCollection("notes")
	notes.Fields.Add(&core.TextField{Name: "title"}, &core.FileField{Name: "file"})
	return app.Save(notes)
}

func createAdmin(app core.App) error {
	admins, err := app.FindCollectionByNameOrId(core.CollectionNameSuperusers)
	if err != nil {
		return err
	}
	admin := core.NewRecord(admins)
	admin.SetEmail("mia@example.com")
	admin.SetPassword("only for this test")
	return app.Save(admin)
}
