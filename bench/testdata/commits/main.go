// Commits is an ordinary server that writes through one connection, and reads through a pool. Each
// path is one operation of the figure rented/commits.
package main

import (
	"database/sql"
	"log"
	"net/http"
	"os"

	_ "github.com/ncruces/go-sqlite3/driver"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
)

func open() *sql.DB {
	db, err := sql.Open("sqlite3", "file:/data/app.db?_txlock=immediate")
	if err == nil {
		_, err = db.Exec("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text)")
	}
	if err != nil {
		log.Fatal(err)
	}
	return db
}

func handle(name string, times int, do func(http.ResponseWriter) error) {
	http.HandleFunc("/{guest}/"+name, func(w http.ResponseWriter, _ *http.Request) {
		for range times {
			if err := do(w); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
	})
}

func main() {
	writer, readers, mebibyte := open(), open(), make([]byte, 1<<20)
	writer.SetMaxOpenConns(1)
	insert := func(http.ResponseWriter) error {
		_, err := writer.Exec("INSERT INTO notes (text) VALUES (hex(randomblob(50)))")
		return err
	}
	handle("insert", 1, insert)
	handle("import", 1000, insert)
	handle("read", 1, func(http.ResponseWriter) error { return readers.QueryRow("SELECT max(id) FROM notes").Scan(new(int)) })
	handle("download", 8, func(w http.ResponseWriter) error {
		_, err := w.Write(mebibyte)
		return err
	})
	handle("job", 1, func(http.ResponseWriter) error {
		_, err := wasmatrix.Queue("queue", os.Getenv("QUEUE")).Send(nil)
		return err
	})
	log.Fatal(http.ListenAndServe(":3000", nil))
}
