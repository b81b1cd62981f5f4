//go:build wasip1 && !timed && !plain

package main

import (
	"database/sql"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

func init() {
	db, err := sql.Open("wasmatrix", "sql")
	if err != nil {
		panic(err)
	}
	wasmhttp.Handle(routes(db))
}

func main() {}
