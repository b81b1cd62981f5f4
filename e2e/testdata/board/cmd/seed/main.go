// Seed is a command that creates a table.
package main

import (
	"errors"
	"log"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/driver"
	_ "github.com/ncruces/go-sqlite3/embed"
)

func main() {
	db, err := driver.Open("file:seed.db")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := db.Exec(`CREATE TABLE IF NOT EXISTS posts (title TEXT UNIQUE, parent TEXT REFERENCES posts (title));
		INSERT OR IGNORE INTO posts (title) VALUES ('seeded')`); err != nil {
		log.Fatal(err)
	}
	if _, err := db.Exec("INSERT INTO posts (title) VALUES ('seeded')"); !errors.Is(err, sqlite3.CONSTRAINT_UNIQUE) {
		log.Fatalf("a duplicate gives %v", err)
	}
}
