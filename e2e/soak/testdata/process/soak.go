package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

// This file adds the soak's paths to a copy of e2e/testdata/process.
func init() {
	on("/version", func(string) any { return version })
	http.HandleFunc("/shelf", shelf)
	http.HandleFunc("/page/{word}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Println("a visit of", r.URL.Path)
		fmt.Fprint(w, value(db, "SELECT lower(?)", r.PathValue("word")))
	})
	http.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
		for n := 0; n < 10 && r.Context().Err() == nil; n++ {
			fmt.Fprint(w, n)
			w.(http.Flusher).Flush()
			time.Sleep(100 * time.Millisecond)
		}
	})
	http.HandleFunc("GET /file", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, "upload") })
	http.HandleFunc("PUT /file", func(w http.ResponseWriter, r *http.Request) {
		file := must(os.Create("upload"))
		defer file.Close()
		fmt.Fprint(w, must(must(io.Copy(file, r.Body)), file.Sync()))
	})
}
