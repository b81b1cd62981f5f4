//go:build !wasip1 && !timed && !plain

package main

import (
	"database/sql"
	"log"
	"net"
	"net/http"
	"os"

	_ "github.com/ncruces/go-sqlite3/driver"
)

// The arguments are a database file and the statements that fill it. File descriptor 3 is a socket.
func main() {
	db, err := sql.Open("sqlite3", "file:"+os.Args[1]+"?_pragma=journal_mode(wal)")
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxIdleConns(32)
	if _, err := db.Exec(os.Args[2]); err != nil {
		log.Fatal(err)
	}
	listener, err := net.FileListener(os.NewFile(3, "socket"))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.Serve(listener, routes(db)))
}
