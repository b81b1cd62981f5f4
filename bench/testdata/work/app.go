// A web app that does ordinary work. It builds as a guest, as a native server, and with the tag
// timed as a command that times its own handlers.
package main

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"html/template"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"net/http"
	"time"

	"golang.org/x/crypto/bcrypt"
)

// tableRows is the number of rows that the benchmark puts into the table items.
const tableRows = 10000

type item struct {
	ID    int
	Name  string
	Price float64
}

var page = template.Must(template.New("page").Parse(
	`<table>{{range .}}<tr><td>{{.ID}}<td><a href="/i/{{.ID}}">{{.Name}}</a><td>{{.Price}}{{end}}</table>`))

func items(n int) (all []item) {
	for i := range n {
		all = append(all, item{i, fmt.Sprintf("Item <%d> & co", i), float64(i*37%1000) / 10})
	}
	return all
}

// photo returns a JPEG of 320 by 240 pixels.
func photo() []byte {
	picture := image.NewRGBA(image.Rect(0, 0, 320, 240))
	for i := range picture.Pix {
		picture.Pix[i] = byte(i/4%320*(i%4+1)/2 + i/1280 + i*i%23)
	}
	var file bytes.Buffer
	if err := jpeg.Encode(&file, picture, nil); err != nil {
		panic(err)
	}
	return file.Bytes()
}

func routes(db *sql.DB) *http.ServeMux {
	mux, file := http.NewServeMux(), photo()
	handle := func(path string, answer func(http.ResponseWriter) error) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			if err := answer(w); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	handle("/", func(w http.ResponseWriter) error {
		_, err := fmt.Fprintln(w, "hello")
		return err
	})
	handle("/json", func(w http.ResponseWriter) error { return json.NewEncoder(w).Encode(items(100)) })
	handle("/page", func(w http.ResponseWriter) error { return page.Execute(w, items(100)) })
	handle("/jpeg", func(w http.ResponseWriter) error {
		picture, err := jpeg.Decode(bytes.NewReader(file))
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(w, picture.Bounds(), picture.At(200, 100))
		return err
	})
	handle("/bcrypt", func(w http.ResponseWriter) error {
		hash, err := bcrypt.GenerateFromPassword([]byte("secret"), 6)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(w, len(hash))
		return err
	})
	handle("/query", func(w http.ResponseWriter) error { return query(w, db, 1) })
	handle("/queries", func(w http.ResponseWriter) error { return query(w, db, 20) })
	handle("/events", events)
	return mux
}

// events sends an item every five seconds, until the client leaves.
func events(w http.ResponseWriter) error {
	w.Header().Set("Content-Type", "text/event-stream")
	for id := 0; ; id++ {
		data, err := json.Marshal(item{ID: id, Name: time.Now().String()})
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "data: %s\n\n", data); err != nil {
			return err
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return err
		}
		time.Sleep(5 * time.Second)
	}
}

func query(w http.ResponseWriter, db *sql.DB, times int) error {
	found := make([]item, times)
	for i := range found {
		row := db.QueryRow("SELECT id, name, price FROM items WHERE id = ?", rand.IntN(tableRows))
		if err := row.Scan(&found[i].ID, &found[i].Name, &found[i].Price); err != nil {
			return err
		}
	}
	return json.NewEncoder(w).Encode(found)
}
