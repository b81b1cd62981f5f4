//go:build wasip1

// Runs the scenario that the path of a request names, with the driver for database/sql, and prints
// what happens. It answers requests without net/http, so that it compiles quickly.
package main

import (
	"database/sql"
	"encoding/binary"
	"fmt"
	"strings"
	"unsafe"

	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

var db = must(sql.Open("wasmatrix", "sql"))

func main() {}

//go:wasmimport wasmatrix request_head
func requestHead() int32

//go:wasmimport wasmatrix result_read
func resultRead(to unsafe.Pointer, from, size uint32) int32

//go:wasmimport wasmatrix response_begin
func responseBegin(status int32, header string) int32

//go:wasmexport wasmatrix_http_handle
func handle() {
	var head [200]byte
	requestHead()
	resultRead(unsafe.Pointer(&head), 0, uint32(len(head)))
	url := head[4+binary.LittleEndian.Uint32(head[:]):]
	name, arg, _ := strings.Cut(string(url[4:4+binary.LittleEndian.Uint32(url)]), "?")
	scenarios[name](arg)
	responseBegin(200, "")
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

type queryer interface {
	QueryRow(string, ...any) *sql.Row
}

// one returns the only value of a query.
func one(q queryer, query string, args ...any) (v any) {
	check(q.QueryRow(query, args...).Scan(&v))
	if b, ok := v.([]byte); ok {
		return fmt.Sprintf("%q", b)
	}
	return v
}
