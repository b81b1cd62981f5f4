//go:build plain

package main

import (
	"database/sql"
	"log"
	"net/http"

	_ "github.com/ncruces/go-sqlite3/driver"
)

// This is an ordinary server, which knows nothing of wasmatrix.
func main() {
	db, err := sql.Open("sqlite3", "work.db")
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(":3000", routes(db)))
}
