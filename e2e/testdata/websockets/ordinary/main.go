// This server has WebSockets without our SDK.
package main

import (
	"log"
	"net/http"

	"websockets/echo"
)

func main() {
	http.HandleFunc("/ordinary/coder", echo.Coder)
	http.HandleFunc("/ordinary/gorilla", echo.Gorilla)
	log.Fatal(http.ListenAndServe(":8080", nil))
}
