// Command app serves a page and a JSON API that keep notes in an SQLite database.
package main

import (
	"database/sql"
	"flag"
	"log"
	"net/http"

	_ "modernc.org/sqlite"
)

func main() {
	addr := flag.String("addr", "localhost:8080", "the `address` to listen on")
	migrates := flag.Bool("migrate", true, "apply new migrations first")
	flag.Parse()

	// In a cluster, this opens the app's replicated database instead of a file.
	db, err := sql.Open("sqlite", "app.db?_pragma=busy_timeout(5000)&_pragma=foreign_keys(1)")
	if err != nil {
		log.Fatal(err)
	}
	if *migrates {
		if err := migrate(db); err != nil {
			log.Fatal(err)
		}
	}
	log.Fatal(http.ListenAndServe(*addr, routes(db)))
}

func routes(db *sql.DB) http.Handler {
	api := notes{db}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/notes", api.list)
	mux.HandleFunc("POST /api/notes", api.add)
	mux.HandleFunc("DELETE /api/notes/{id}", api.delete)
	mux.Handle("GET /", http.FileServer(http.Dir("public"))) // in a cluster, the nodes serve the page
	return http.NewCrossOriginProtection().Handler(mux)
}
