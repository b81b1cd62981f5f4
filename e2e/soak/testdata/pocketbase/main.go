// Pocketbase embeds PocketBase, with the routes that the soak's clients use.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"

	"github.com/pocketbase/pocketbase"
	"github.com/pocketbase/pocketbase/core"
	"github.com/pocketbase/pocketbase/migrations"
)

func main() {
	migrations.Register(createNotes, nil, "1_notes.go")
	app := pocketbase.New()
	app.OnServe().BindFunc(func(e *core.ServeEvent) error {
		e.Router.GET("/version", func(e *core.RequestEvent) error { return e.String(http.StatusOK, fmt.Sprint(version)) })
		e.Router.GET("/page/{word}", page)
		e.Router.POST("/shelf", shelf)
		return e.Next()
	})
	if err := app.Start(); err != nil {
		log.Fatal(err)
	}
}

func createNotes(app core.App) error {
	notes := core.NewBaseCollection("notes")
	notes.Fields.Add(&core.TextField{Name: "name"}, &core.TextField{Name: "value"})
	return app.Save(notes)
}

func page(e *core.RequestEvent) error {
	word := e.Request.PathValue("word")
	if err := e.App.DB().NewQuery("SELECT lower({:word})").Bind(map[string]any{"word": word}).Row(&word); err != nil {
		return err
	}
	return e.String(http.StatusOK, word)
}

func shelf(e *core.RequestEvent) error {
	orders, err := io.ReadAll(e.Request.Body)
	if err != nil {
		return err
	}
	var answer strings.Builder
	for line := range strings.Lines(string(orders)) {
		words := strings.Fields(line)
		value, err := order(e.App, words[1], map[string]any{"name": words[2], "value": words[3]})
		if err != nil {
			return err
		}
		fmt.Fprintln(&answer, value)
	}
	return e.String(http.StatusOK, answer.String())
}

func order(app core.App, verb string, fields map[string]any) (value string, _ error) {
	notes, err := app.FindCachedCollectionByNameOrId("notes")
	if err != nil {
		return "", err
	}
	if verb == "put" {
		note := core.NewRecord(notes)
		note.Load(fields)
		return "", app.Save(note)
	}
	found, err := app.FindRecordsByFilter(notes, "name = {:name}", "", 1, 0, fields)
	switch {
	case err != nil || len(found) == 0:
		return "", err
	case verb == "remove":
		return "", app.Delete(found[0])
	}
	return found[0].GetString("value"), nil
}
