// Command ask does what ask.js does, with the drivers for Go.
package main

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"

	_ "github.com/mattn/go-sqlite3"
	_ "modernc.org/sqlite"

	ncruces "github.com/ncruces/go-sqlite3/driver"
)

func main() {
	db, err := open(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var answer string
		switch err := db.QueryRow(lines.Text()).Scan(&answer); {
		case errors.Is(err, sql.ErrNoRows):
			answer = "done"
		case err != nil:
			answer = "error"
		}
		fmt.Println(answer)
	}
}

// open needs the linker to keep ncruces's driver from taking the name sqlite3, too.
func open(driver, file string) (*sql.DB, error) {
	if driver == "ncruces" {
		return ncruces.Open(file)
	}
	return sql.Open(map[string]string{"mattn": "sqlite3", "modernc": "sqlite"}[driver], file)
}
