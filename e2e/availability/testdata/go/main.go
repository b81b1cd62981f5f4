// This process stores each item as a row and as a file.
package main

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	_ "github.com/ncruces/go-sqlite3/driver"
)

func main() {
	db, _ := sql.Open("sqlite3", "/data/items.db")
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS items (id TEXT PRIMARY KEY)"); err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(4)
	run := rand.Text()
	for method, do := range map[string]func(*sql.DB, string) error{"POST": store, "GET": find} {
		http.HandleFunc(method+" /go/{id}", func(w http.ResponseWriter, r *http.Request) {
			switch err := do(db, r.PathValue("id")); {
			case errors.Is(err, sql.ErrNoRows), errors.Is(err, os.ErrNotExist):
				http.Error(w, err.Error(), http.StatusNotFound)
			case err != nil:
				http.Error(w, err.Error(), http.StatusInternalServerError)
			default:
				fmt.Fprint(w, run)
			}
		})
	}
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func store(db *sql.DB, id string) error {
	if _, err := db.Exec("INSERT INTO items VALUES (?)", id); err != nil {
		return err
	}
	return os.WriteFile("/data/"+id, []byte(id), 0o600)
}

func find(db *sql.DB, id string) error {
	content, err := os.ReadFile("/data/" + id)
	if err != nil {
		return err
	}
	return db.QueryRow("SELECT id FROM items WHERE id = ? AND id = ?", id, string(content)).Scan(&id)
}
