// Files stores the bodies of requests in a volume, and serves them.
package main

import (
	"errors"
	"io"
	"log"
	"net/http"
	"os"
)

func main() {
	buffer := make([]byte, 256<<10) // there is one client
	http.HandleFunc("PUT /{app}/{name}", func(w http.ResponseWriter, r *http.Request) {
		f, err := os.Create("/data/" + r.PathValue("name"))
		if err == nil {
			_, err = io.CopyBuffer(struct{ io.Writer }{f}, r.Body, buffer)
			err = errors.Join(err, f.Sync(), f.Close())
		}
		if err != nil {
			log.Print(err)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	http.HandleFunc("GET /{app}/{name}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, "/data/"+r.PathValue("name"))
	})
	log.Fatal(http.ListenAndServe(":3000", nil))
}
