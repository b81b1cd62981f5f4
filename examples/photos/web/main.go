// Command web is the API of a photo board: logins, uploads, and a WebSocket for news.
package main

import (
	"database/sql"
	"log"
	"net/http"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

var db *sql.DB

func init() { //nolint:gochecknoinits // main doesn't run in a handler
	var err error
	if db, err = sql.Open("wasmatrix", "sql"); err != nil {
		panic(err)
	}
	mux := http.NewServeMux()
	mux.Handle("POST /api/signup", handler(signUp))
	mux.Handle("POST /api/login", handler(logIn))
	mux.Handle("POST /api/logout", handler(logOut))
	mux.Handle("GET /api/photos", forUsers(list))
	mux.Handle("POST /api/photos", forUsers(upload))
	mux.Handle("GET /api/photos/{id}/{size}", forUsers(download))
	mux.Handle("GET /api/news", forUsers(news))
	wasmhttp.Handle(http.NewCrossOriginProtection().Handler(mux))
}

func main() {} // doesn't run

// handler answers a request, or returns an error that isn't the user's fault.
type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h(w, r); err != nil {
		log.Print(err)
		http.Error(w, "That didn't work. Please try again.", http.StatusServiceUnavailable)
	}
}

// refuse tells users what they have done wrong.
func refuse(w http.ResponseWriter, status int, why string) error {
	http.Error(w, why, status)
	return nil
}
