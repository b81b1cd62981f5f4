// Distance is an ordinary server with SQLite. Each path is one operation of the figure distance.
package main

import (
	"database/sql"
	"log"
	"net/http"

	_ "github.com/ncruces/go-sqlite3/driver"
)

const balance = "SELECT balance FROM accounts WHERE id = ?"

func main() {
	db, err := sql.Open("sqlite3", "file:/data/app.db?_txlock=immediate")
	if err == nil {
		_, err = db.Exec(`CREATE TABLE IF NOT EXISTS accounts (id INTEGER PRIMARY KEY, balance);
			INSERT OR IGNORE INTO accounts SELECT value, 0 FROM generate_series(1, 50)`)
	}
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxIdleConns(32) // PostgreSQL's clients keep their connections, too
	for name, do := range map[string]func(*sql.DB) error{"transaction": transaction, "queries": queries, "insert": insert} {
		http.HandleFunc("/{guest}/"+name, func(w http.ResponseWriter, _ *http.Request) {
			if err := do(db); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	log.Fatal(http.ListenAndServe(":3000", nil))
}

func transaction(db *sql.DB) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for id := 1; id <= 5; id++ {
		if err := tx.QueryRow(balance, id).Scan(new(int)); err != nil {
			return err
		}
		if _, err := tx.Exec("UPDATE accounts SET balance = balance + 1 WHERE id = ?", id); err != nil {
			return err
		}
	}
	return tx.Commit()
}

func queries(db *sql.DB) error {
	for id := 1; id <= 50; id++ {
		if err := db.QueryRow(balance, id).Scan(new(int)); err != nil {
			return err
		}
	}
	return nil
}

func insert(db *sql.DB) error {
	_, err := db.Exec("INSERT INTO accounts (balance) VALUES (0)")
	return err
}
