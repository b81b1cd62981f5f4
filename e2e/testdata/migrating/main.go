// Migrating is a server that migrates its database at each start, with goose.
package main

import (
	"database/sql"
	"embed"
	"fmt"
	"log"
	"net/http"

	"github.com/pressly/goose/v3"
	_ "modernc.org/sqlite"
)

//go:embed migrations
var migrations embed.FS

func main() {
	db, err := sql.Open("sqlite", "visits.db?_pragma=busy_timeout(10000)")
	if err == nil {
		err = goose.SetDialect("sqlite3")
	}
	if err == nil {
		goose.SetBaseFS(migrations)
		err = goose.Up(db, "migrations")
	}
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "first edition") })
	http.HandleFunc("POST /{visitor}", func(w http.ResponseWriter, r *http.Request) {
		var count int
		if err := db.QueryRow(`INSERT INTO visits (visitor, count) VALUES (?, 1)
			ON CONFLICT DO UPDATE SET count = count + 1 RETURNING count`, r.PathValue("visitor")).Scan(&count); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		fmt.Fprint(w, count)
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}
